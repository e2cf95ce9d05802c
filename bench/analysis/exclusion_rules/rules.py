"""The one table of rules on which models are compared, are ranked and may win.

Every table, curve, data file and the gate read the resulting exclusions. To add a rule, add a `Cause`, write a function
that yields a `Match`, and list both in `RULES`. docs/reference/ranking-rules.md states the rules for users.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from bench.analysis.exclusion_rules import comparable, eligible, gate_advice, protocol_columns, winners
from bench.analysis.exclusion_rules.contest import Contest, Match, ProtocolEntry
from bench.analysis.exclusions import PROTOCOL_CAUSES, Cause, Exclusion, Level, Output
from bench.store.records import Record

TABLE, ABLATION, GATE = Output


@dataclass(frozen=True)
class Rule:
    """A reason to exclude models.

    Attributes:
        cause: Its identity.
        level: What it withholds.
        find: Yields the models to which it applies. It can read the exclusions of the rules above it.
        outputs: The outputs that follow it.
        gate_advice: Returns the advice of `compare` for the videos of two versions and a metric, if the report's advice
            does not work there.
        keeps_p_values: Whether the data files keep the test of a pair that it separates, if that is not significant.
        fails_gate: Whether a metric fails the gate if this rule prevents its test.
        is_trial: Whether such a row changes no other row's mean, although it is compared.
    """

    cause: Cause
    level: Level
    find: Callable[[Contest], Iterable[Match]]
    outputs: Collection[Output] = tuple(Output)
    gate_advice: Callable[[Sequence[Record], str], str] | None = None
    keeps_p_values: bool = False
    fails_gate: bool = True
    is_trial: bool = False


RULES = (
    # Whole rows that are not compared
    Rule(Cause.OUTDATED_FRAMES, Level.NOT_COMPARED, comparable.find_outdated_frames, [GATE]),
    Rule(Cause.NO_SHARED_PROMPTS, Level.NOT_COMPARED, comparable.find_other_prompts),
    Rule(Cause.OTHER_START, Level.NOT_COMPARED, comparable.find_other_starts),
    Rule(Cause.OTHER_LENGTH, Level.NOT_COMPARED, comparable.find_other_lengths, gate_advice=gate_advice.on_length),
    # Columns that are not compared
    Rule(Cause.BARS_IN_ONE_VERSION, Level.NOT_COMPARED, comparable.find_bars_in_one_version, [GATE]),
    Rule(Cause.OTHER_SETTINGS, Level.NOT_COMPARED, comparable.find_other_scoring, gate_advice=gate_advice.on_settings),
    Rule(Cause.OTHER_DURATION, Level.NOT_COMPARED, comparable.find_other_durations, gate_advice=gate_advice.on_rate),
    Rule(Cause.OTHER_SIZE, Level.NOT_COMPARED, comparable.find_other_sizes),
    Rule(Cause.OTHER_RATE, Level.NOT_COMPARED, comparable.find_other_rates, gate_advice=gate_advice.on_rate),
    Rule(Cause.OTHER_COMPRESSION, Level.NOT_COMPARED, comparable.find_other_compression),
    Rule(Cause.OTHER_FRAMING, Level.NOT_COMPARED, comparable.find_bars_or_judder),
    Rule(Cause.OTHER_HARDWARE, Level.NOT_COMPARED, protocol_columns.find_other_hardware),
    Rule(Cause.TWO_VIDEO_FOLDERS, Level.NOT_COMPARED, protocol_columns.find_two_video_folders),
    Rule(Cause.MISSING_PART, Level.NOT_COMPARED, protocol_columns.find_missing_parts, keeps_p_values=True),
    # Rows that are not ranked. The gate has its own, stricter rule on missing videos: it fails for any of them.
    Rule(Cause.FROZEN_RESULTS, Level.NOT_RANKED, eligible.find_frozen_results),
    Rule(Cause.BROKEN, Level.NOT_RANKED, eligible.find_broken_models),
    Rule(Cause.STATIC, Level.NOT_RANKED, eligible.find_static_models),
    Rule(Cause.PENDING, Level.NOT_RANKED, eligible.find_pending_models, [TABLE, ABLATION], is_trial=True),
    Rule(Cause.UNFINISHED, Level.NOT_RANKED, eligible.find_unfinished_models, [TABLE], is_trial=True),
    Rule(Cause.UNFINISHED_METRIC, Level.NOT_COMPARED, eligible.find_unfinished_metrics, [TABLE]),
    Rule(Cause.UNFINISHED_PLAN, Level.NOT_TESTED, eligible.find_unfinished_plans, [ABLATION]),
    Rule(Cause.MIXED, Level.NOT_TESTED, eligible.find_mixed_models),
    Rule(Cause.CHANGED_VIDEOS, Level.NOT_TESTED, eligible.find_changed_models, [TABLE, ABLATION]),
    Rule(Cause.ERRORS, Level.NOT_RANKED, eligible.find_failing_models),
    Rule(Cause.FIRST_PROMPT_ONLY, Level.NOT_RANKED, eligible.find_ignored_prompt_changes),
    # Ranked models that cannot win a column
    Rule(Cause.EDITED_FILES, Level.CANNOT_WIN, eligible.find_models_before_edits),
    Rule(Cause.STAGNANT, Level.CANNOT_WIN, winners.find_stagnant_models, [TABLE]),
    Rule(Cause.NO_DEGRADATION_SCORE, Level.CANNOT_WIN, winners.find_unchecked_degradation, [TABLE]),
    Rule(Cause.GUARD, Level.CANNOT_WIN, winners.find_guard_metrics, [TABLE]),
    Rule(Cause.SHORT_FILES, Level.CANNOT_WIN, winners.find_short_files, [TABLE]),
    Rule(Cause.UNCHECKED_STILLS, Level.CANNOT_LEAD, winners.find_unchecked_stills, [TABLE]),
    Rule(Cause.UNCHECKED_CUTS, Level.CANNOT_LEAD, winners.find_unchecked_cuts, [TABLE]),
    Rule(Cause.CUTS, Level.CANNOT_WIN, winners.find_leads_by_cuts, keeps_p_values=True, fails_gate=False),
)
"""The rules in the order in which they run. Of several reasons, an output names the first."""


def find_exclusions(contest: Contest, output: Output = TABLE, *, only_means: bool = False) -> tuple[Exclusion, ...]:
    """Apply the rules of one kind of output. `only_means` skips the costly rules on winning, which change no mean."""
    contest.exclusions.clear()
    for rule in RULES:
        if output in rule.outputs and not (only_means and rule.level <= Level.CANNOT_WIN):
            found = [_to_exclusion(rule, match) for match in rule.find(contest)]
            contest.exclusions.extend(exclusion for exclusion in found if exclusion.methods)
    return tuple(contest.exclusions)


def find_protocol_exclusions(entries: Mapping[str, ProtocolEntry]) -> list[Exclusion]:
    """Apply the rules on the columns of a protocol's table, which need the values of that table."""
    contest = Contest(records=(), protocol_entries=entries)
    rules = [rule for rule in RULES if rule.cause in PROTOCOL_CAUSES]
    return [_to_exclusion(rule, match) for rule in rules for match in rule.find(contest)]


def _to_exclusion(rule: Rule, match: Match) -> Exclusion:
    return Exclusion(
        rule.cause,
        rule.level,
        frozenset(match.methods),
        match.reason,
        columns=None if match.columns is None else frozenset(match.columns),
        advice=tuple(match.advice),
        label=match.label,
        rivals=frozenset(match.rivals),
        affects_others=rule.level < Level.NOT_COMPARED and not rule.is_trial,
    )


def get_rule(exclusion: Exclusion) -> Rule:
    """Return the rule that has made an exclusion."""
    return next(rule for rule in RULES if rule.cause is exclusion.cause)


def advise_gate(exclusion: Exclusion, records: Sequence[Record], metric: str) -> Sequence[str]:
    """Return the advice on an exclusion for a user of `compare`."""
    advise = get_rule(exclusion).gate_advice
    return [advise(records, metric)] if advise else exclusion.advice
