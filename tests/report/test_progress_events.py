"""A report prints its summary before it writes a file, and limits the time that it spends on previews."""

from dataclasses import replace

import pytest

from bench.report_content.sections.preview_selection import limit_previews
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.folder import ReportFolder
from bench.reporting.html.previews import Previews, write_previews
from bench.reporting.progress_events import ReportProgress
from bench.reporting.terminal.report_summary import format_summary
from tests.support.reports import make_report, make_sources
from tests.support.stable_runs import stability_run, stability_scores


@pytest.mark.slow
def test_the_summary_precedes_every_file(store, tmp_path, blank_figures):
    events = []

    class Recorder(ReportProgress):
        def show_summary(self, report):
            events.append((format_summary(report), [path.name for path in tmp_path.iterdir()]))

        def show_step(self, name, done=0, total=0):
            events.append((name, done))

    write_report(store, folder=tmp_path, progress=Recorder())
    assert events[0] == ((tmp_path / "table1.txt").read_text(), [".lock-report"])
    assert ("video previews", 0) in events


def test_large_videos_are_previewed_by_prompt_and_prompts_with_failures_come_first(monkeypatch):
    clean = [stability_scores()] * 7
    info, records = stability_run({"a": [*clean, stability_scores()], "b": [*clean, stability_scores(onset=3.0)]})
    records = [replace(record, width=10_000, height=100_000 // record.num_frames) for record in records]
    report = make_report(info, records)
    keys = frozenset(record.key for record in records)
    monkeypatch.setattr("bench.analysis.records.sources.Sources.viewable_keys", keys)
    kept = limit_previews(report, keys, required=[records[4]])
    names = [f"{record.method}/{record.prompt.id}" for record in records if record.key in kept]
    assert names == ["a/p0", "a/p4", "a/p7", "b/p0", "b/p7"]


@pytest.mark.slow
def test_the_page_lists_videos_without_a_preview_and_all_videos_adds_them(store, tmp_path, monkeypatch, blank_figures):
    monkeypatch.setattr("bench.report_content.sections.preview_selection.PREVIEW_PIXELS", 0)
    page = write_report(store, folder=tmp_path).read_text()
    assert (page.count(">preview</a>"), page.count(">lossless</a>")) == (3, 9)
    assert "lists 6 more" in page
    page = write_report(store, folder=tmp_path, options=ReportOptions(all_videos=True)).read_text()
    assert page.count(">preview</a>") == 9
    assert 'id="preview-limit"' not in page


def test_a_bundle_without_frames_reports_no_missing_files(tmp_path):
    info, (record,) = stability_run({"a": [stability_scores()]})
    sources = make_sources(info, [replace(record, source="0.mp4")], tmp_path)
    assert write_previews(sources, [record.key], ReportFolder(tmp_path)) == Previews({}, (), num_unbundled=1)


def test_a_missing_preview_is_reported_on_the_screen(tmp_path, capsys):
    info, (record,) = stability_run({"a": [stability_scores()]})
    sources = make_sources(info, [replace(record, source=str(tmp_path / "gone.mp4"))], tmp_path)
    (note,) = write_previews(sources, [record.key], ReportFolder(tmp_path)).notes
    assert capsys.readouterr().err == f"warning: the page lacks 1 of its video previews. {note}\n"
