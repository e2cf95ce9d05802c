"""Warn about prompts that a metric's English model cannot read, before any video is scored."""

from collections.abc import Iterable, Iterator

from bench._system.console import count_noun
from bench.config.prompt import Prompt
from metrics.alignment.languages import is_mostly_non_latin


def describe_unreadable_prompts(title: str, prompts: Iterable[Prompt]) -> Iterator[str]:
    """Yield a warning if some prompts are not in Latin script. `title` names a metric that reads only English."""
    texts = {prompt.text_hash: prompt.scored_text for prompt in prompts}
    if count := sum(map(is_mostly_non_latin, texts.values())):
        yield (
            f"{title} gives no score for {count_noun(count, 'prompt')} in a non-Latin script, because its model was "
            "trained on English. Pass English translations with `--score-prompt`."
        )
