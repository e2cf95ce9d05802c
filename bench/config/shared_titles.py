"""Choose among the models or metrics that share a title, and warn of the choice.

A shared title is an error in `metrics.names`. The options that have taken titles since before 0.22.0 choose one name
instead, each by its own rule. Programs rely on these rules, so each option states its rule as `defaults`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from bench._system.console import join_words, log_message
from bench.errors import ConfigError
from metrics.names import Titles, find_name, list_matching_names


@dataclass(frozen=True)
class NameLookup:
    """The models or metrics that an option can select.

    Attributes:
        titles, aliases: See `metrics.names.find_name`.
        defaults: The name that each exact spelling selects if `find_name` finds none, or several.
        original_titles: The titles of models before a report told them apart. They are used only for the warning.
    """

    titles: Titles
    aliases: Mapping[str, str] = field(default_factory=dict)
    defaults: Mapping[str, str] = field(default_factory=dict)
    original_titles: Titles = ()

    def find(self, text: str) -> str:
        """Return the name that `text` stands for, and warn if it also fits others. Unknown text is returned unchanged.

        Raises:
            ConfigError: `text` fits several names, and has no default.
        """
        fitting = list_matching_names(text, self.titles, self.aliases)
        if len(fitting) != 1 and text in self.defaults:
            name = self.defaults[text]
        else:
            name = find_name(text, self.titles, self.aliases, error=ConfigError)

        candidates = {*fitting, self.defaults.get(text, name)}
        is_current_spelling = any(text in pair for pair in self.titles)
        if fitting and not is_current_spelling:
            candidates.update(other for other, title in self.original_titles if title.casefold() == text.casefold())
        if others := sorted(candidates - {name}):
            log_message(
                f"warning: {text!r} is ambiguous. It selects {name}, but also fits {join_words(others)}. "
                "To select another one, use its name."
            )
        return name
