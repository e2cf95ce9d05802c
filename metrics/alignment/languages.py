"""Find the prompts that a metric cannot read, because its text encoder was trained on English.

Example:
    >>> is_mostly_non_latin("一条鲨鱼在海里游"), is_mostly_non_latin('A sign says "欢迎光临"')
    (True, False)
    >>> reads_only_english("clip", {"model": "xlm-roberta-base-ViT-B-32"})
    False
"""

import re
import unicodedata
from collections import Counter
from collections.abc import Mapping

from metrics.api import PromptSchedule
from metrics.features.hub_models import HUB_PREFIX

WIDE_LETTER_WEIGHT = 2
"""A Chinese, Japanese or Korean character is a syllable or a word, so it counts as this many letters."""

UNREADABLE_REASON = "the text encoder was trained on English, and the prompt is in a non-Latin script"
"""The reason of a score that is undefined because `is_unreadable` holds."""

MIN_FRAMING_WORDS = 3
"""With this many words around them, quotations of any length are part of the scene, and not the prompt itself."""

_QUOTATION = re.compile(r"""["'“‘«「『][^"'“”‘’«»「」『』a-zA-Z]+["'”’»」』]""")

_SHORT_QUOTATION = re.compile(_QUOTATION.pattern.replace("+", "{1,24}"))

_ENGLISH_MODEL = re.compile(
    r"^(?:RN\d|ViT|EVA|PE-|coca|convnext|roberta|mini:)|mini.weights"
    r"|openai|laion|datacomp|dfn\d|metaclip|mobileclip|siglip[^/]*/?$|clip-vit-\w+-patch\d+(?:-\d+)?/?$",
    re.IGNORECASE,
)
"""The names of open_clip's architectures, of the toy weights, and of repositories or folders with English models."""

_MULTILINGUAL_MODEL = re.compile(
    r"multiling|i18n|worldwide|siglip2|xlm|nllb|mt5|chinese|japanese|korean", re.IGNORECASE
)
"""The variants of these models that read other languages."""


def is_unreadable(prompt: object, metric: str, settings: Mapping[str, object]) -> bool:
    """Return whether a metric with these settings cannot read a prompt, so that its score would be meaningless."""
    return reads_only_english(metric, settings) and is_mostly_non_latin(prompt)


def reads_only_english(metric: str, settings: Mapping[str, object]) -> bool:
    """Return whether a metric with these settings is known to encode the prompt with an English model."""
    if metric == "overall_consistency":  # ViCLIP has the text encoder of OpenAI's CLIP.
        return True
    if metric != "clip":
        return False
    model = str(settings.get("model", ""))
    if settings.get("weights") and not model.startswith(HUB_PREFIX):
        model = str(settings["weights"])
    elif re.search(r"[./]", pretrained := str(settings.get("pretrained", ""))) and not model.startswith(HUB_PREFIX):
        model = pretrained  # A file of weights, and not one of open_clip's tags.
    return bool(_ENGLISH_MODEL.search(model)) and not _MULTILINGUAL_MODEL.search(model)


def is_mostly_non_latin(prompt: object) -> bool:
    """Return whether most letters of a prompt, or of any prompt in a schedule, are not Latin. Accept any value."""
    changes = prompt.changes if isinstance(prompt, PromptSchedule) else ()
    texts = [prompt, *(text for _, text in changes)]
    return any(isinstance(text, str) and not text.isascii() and _has_non_latin_majority(text) for text in texts)


def _has_non_latin_majority(text: str) -> bool:
    """Count the letters outside quotations, such as the words on a sign. Without any, count all letters."""
    text = unicodedata.normalize("NFKC", text)
    unquoted = _QUOTATION.sub("", text)
    if len(unquoted.split()) < MIN_FRAMING_WORDS:
        unquoted = _SHORT_QUOTATION.sub("", text)
    if any(map(str.isalpha, unquoted)):
        text = unquoted
    num_latin = num_other = 0
    for letter, count in Counter(filter(str.isalpha, text)).items():
        if unicodedata.name(letter, "").startswith("LATIN"):
            num_latin += count
        elif unicodedata.east_asian_width(letter) == "W":
            num_other += WIDE_LETTER_WEIGHT * count
        else:
            num_other += count
    return num_other > num_latin
