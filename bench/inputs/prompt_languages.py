"""Warn about prompts that a metric's English model cannot read, with the same sentence in the plan and the report."""

from collections.abc import Iterable, Iterator

from bench._system.console import count_noun
from bench.config.prompt import Prompt
from metrics.alignment.languages import describe_unreliable_metric, is_mostly_non_latin


def describe_unreadable_prompts(title: str, prompts: Iterable[Prompt], *, advise: bool = True) -> Iterator[str]:
    """Yield a warning if some prompts are not in Latin script. `title` names a metric that reads only English."""
    texts = {prompt.text_hash: prompt.scored_text for prompt in prompts}
    if count := sum(map(is_mostly_non_latin, texts.values())):
        advice = " Pass English translations with `--score-prompt`." if advise else ""
        yield f"{describe_unreliable_metric(title, count_noun(count, 'prompt'))}.{advice}"
