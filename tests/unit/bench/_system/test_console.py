"""Tests of how Python callers see, mute and route notes."""

import logging
from logging.handlers import BufferingHandler

import pytest

from bench._system.console import log_message, track_progress


@pytest.fixture
def logger(monkeypatch):
    logger = logging.getLogger("bench")
    monkeypatch.setattr(logger, "handlers", [])
    monkeypatch.setattr(logging.getLogger(), "handlers", [])  # A library may have added one during an earlier test.
    yield logger
    logger.setLevel(logging.NOTSET)


def test_notes_are_printed_by_default(logger, capsys):
    log_message("note: 100% \x1b[1m")
    assert capsys.readouterr().err == "note: 100% \\x1b[1m\n"


def test_level_mutes_notes_but_not_warnings(logger, capsys):
    logger.setLevel(logging.WARNING)
    log_message("note: a")
    log_message("warning: b")
    assert capsys.readouterr().err == "warning: b\n"


def test_handler_receives_messages_instead_of_stderr(logger, capsys):
    handler = BufferingHandler(capacity=10)
    logger.addHandler(handler)
    log_message("note: 100%")
    log_message("warning: b")
    received = [(record.levelname, record.getMessage()) for record in handler.buffer]
    assert received == [("INFO", "note: 100%"), ("WARNING", "warning: b")]
    assert capsys.readouterr().err == ""


def test_progress_bar_passes_items_through(capsys):
    assert list(track_progress(iter("ab"), "[cuts]", total=2)) == ["a", "b"]
    assert "[cuts]" in capsys.readouterr().err
