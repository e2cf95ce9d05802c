"""Prepare pairwise judgements for a bundle: only the answers that count, with listed fields and aliases for people.

Which rows of a table count can depend on the user's own columns, which stay local. A bundle therefore stores every
file like an export of the page, in which each answer has its own id.
"""

import hashlib
import json
import re
from collections.abc import Sequence
from typing import Any

from bench._system.grouping import group_by
from bench.human_eval.answer_file_versions import HISTORY
from bench.human_eval.answer_files import (
    BUNDLE,
    HAS_ALIASES,
    IMPORT_TIME,
    PAGE_ID,
    PERSON,
    TAKEN_BACK,
    Answer,
    Export,
)
from bench.human_eval.answer_reader import JUDGEMENT_FORMAT
from bench.human_eval.counted_answers import list_counted_answers
from bench.human_eval.questions import find_questions
from bench.human_eval.video_names import CONTENT_FIELDS

_VIDEO_KEY = re.compile(r"[0-9a-f-]+")


def anonymize_exports(exports: Sequence[Export]) -> dict[str, dict[str, Any]]:
    """Return the content of each export for a bundle, by file name."""
    counted = list_counted_answers(exports)
    people = dict.fromkeys(answer.cells[PERSON] for answer in counted if PERSON in answer.cells)
    aliases = {person: f"rater {number}" for number, person in enumerate(people, start=1)}
    by_path = group_by(counted, lambda answer: answer.path)
    questions = find_questions(counted, anonymize=True)
    files = {}
    for export in exports:
        name = export.path.stem
        if not PAGE_ID.fullmatch(name):  # The user has put the file there, perhaps under a person's name.
            name = _hash(json.dumps(export.content, default=str))
        answers = []
        for answer in by_path.get(export.path, ()):
            fields = {"id": answer.id if export.is_from_page else _hash(f"{name} {answer.number}")}
            if PERSON in answer.cells:
                fields["rater"] = aliases[answer.cells[PERSON]]
            if questions[answer]:
                fields["criterion"] = questions[answer]
            answers.append(fields | _select_fields(answer))
        files[f"{name}.json"] = {
            "format": JUDGEMENT_FORMAT,
            HAS_ALIASES: True,
            IMPORT_TIME: export.import_time,
            HISTORY: " ".join(filter(PAGE_ID.fullmatch, export.split_field(HISTORY))),
            TAKEN_BACK: " ".join(export.split_field(TAKEN_BACK)),
            "answers": answers,
        }
    bundle = _hash(json.dumps(files))
    return {name: {BUNDLE: bundle, **content} for name, content in files.items()}


def _select_fields(answer: Answer) -> dict[str, str]:
    """Return an answer's videos and choice."""
    fields = {}
    for side, content_field in CONTENT_FIELDS.items():
        name = str(answer.fields.get(side))
        if content := answer.fields.get(content_field):
            fields[content_field] = content
        if content or _VIDEO_KEY.fullmatch(name):  # The name of an unknown video may be a path or a signed URL.
            fields[side] = name
    fields["answer"] = answer.cells["answer"]
    return fields


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
