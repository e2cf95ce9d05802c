"""Remove secrets from a record: when it is stored, and again when a report reads it."""

from dataclasses import replace
from typing import Any

from bench.store.records import Failure, Record, StoredScore
from generators.supervision.redaction import KEY_SHAPE, PREFIXED_KEY, Secrets, map_texts, redact, redact_settings


class RecordRedactor:
    """Redacts messages, calls, details and settings. Prompts, names and paths stay, because they identify a video."""

    def __init__(self) -> None:
        self._secrets: dict[str, str] = {}
        self._settings: dict[str, Any] = {}  # A cache, because thousands of scores have the same settings.

    def add(self, secrets: Secrets) -> None:
        """Also redact these secrets from now on."""
        self._secrets |= secrets

    def redact(self, record: Record) -> Record:
        """Return a record without secrets."""
        return replace(
            self._redact_messages(record),
            failure=record.failure and self._redact_messages(record.failure),
            lost=tuple(redact(reason, self._secrets) for reason in record.lost),
            memory=PREFIXED_KEY.sub("$KEY", record.memory),
            extra={name: PREFIXED_KEY.sub("$KEY", text) for name, text in record.extra.items()},
            calls=tuple(replace(call, **map_texts(vars(call), self._redact_data)) for call in record.calls),
            scores={name: self._redact_score(score) for name, score in record.scores.items()},
            failed_rescoring={name: self._redact_score(score) for name, score in record.failed_rescoring.items()},
        )

    def _redact_score(self, score: StoredScore) -> StoredScore:
        key = repr(score.settings)
        if key not in self._settings:
            self._settings[key] = redact_settings(score.settings)
        parts = map_texts(score.parts, self._redact_data)
        return replace(self._redact_messages(score), settings=self._settings[key], parts=parts)

    def _redact_messages[Result: (Record, StoredScore, Failure)](self, result: Result) -> Result:
        if not result.reason and not result.traceback:
            return result
        reason, traceback = (redact(text, self._secrets) for text in (result.reason, result.traceback))
        return replace(result, reason=reason, traceback=traceback)

    def _redact_data(self, _name: str, text: str) -> str:
        """Redact a value that programs read. A plain word or path stays, even if a password or a variable equals it."""
        is_plain_word = text.replace("/", "").isidentifier() and not KEY_SHAPE.fullmatch(text)
        return PREFIXED_KEY.sub("$KEY", text) if is_plain_word else redact(text, self._secrets)
