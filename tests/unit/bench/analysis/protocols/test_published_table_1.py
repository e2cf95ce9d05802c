"""The `table1` protocol puts each formula of MAWE beside the published values on its scale."""

from dataclasses import replace

import pytest

from bench.analysis.loader import load_results
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.config.profile import load_profile
from bench.config.protocol import read_protocol
from bench.errors import ConfigError
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.store.migrations.mawe_formula import rename_mawe_in_run
from bench.store.migrations.protocols import upgrade_protocols
from bench.store.records import StoredScore
from bench.store.store import Store
from metrics.motion.mawe import Mawe
from tests.support.stores import PROMPTS, info, record

PROFILE = load_profile("table1")
CURRENT = {"table": PROFILE.table, "published": list(PROFILE.published)}
EARLIER = {
    "table": {**PROFILE.table, "notes": [], "columns": {name: {"title": name, "metric": name} for name in TABLE_1}},
    "published": PROFILE.published[:1],
}


def build_table(folder, settings, mode="official", broken=""):
    run = info("a", ["ours"])
    store = Store(folder)
    store.open(replace(run, metrics=(Mawe.info,), profile="table1", settings={**run.settings, **settings}))
    for number, prompt in enumerate(PROMPTS):
        parts = {"official": 3.0 * number, "paper": 300.0 * number}
        score = StoredScore(parts[mode], parts, version="2", settings={"mode": mode})
        store.save(replace(record("ours", prompt, 0.0), scores={"mawe": score}, broken="" if number else broken))
    return build_full_report(load_results([store]), ReportOptions()).protocol


@pytest.mark.parametrize(("settings", "mode"), [(CURRENT, "official"), (CURRENT, "paper"), (EARLIER, "official")])
def test_each_formula_shares_a_column_with_its_published_values(tmp_path, settings, mode):
    table = build_table(tmp_path, settings, mode)
    assert table.rows[0].values == {"mawe": 300.0, "mawe_script": 3.0}
    table_1, video_tetris = (line.values for line in table.lines if line.title == "FreeNoise")
    assert (table_1["mawe"], video_tetris["mawe_script"]) == (1298.4, 49.53)
    assert "our inference" in " ".join(table.protocol.notes)
    assert not any("mode =" in deviation for deviation in table.deviations)


def test_a_blank_video_improves_neither_formula(tmp_path):
    assert build_table(tmp_path, CURRENT, broken="blank").rows[0].values == {"mawe": 500.0, "mawe_script": 5.0}


def test_runs_in_a_bundle_are_upgraded_and_a_users_table_is_not():
    own = {**EARLIER, "table": {**EARLIER["table"], "title": "Our Table 2"}}
    bundled = replace(info("bundle", ()), settings={"a": EARLIER, "b": CURRENT, "c": own}, merged_runs=tuple("abc"))
    assert rename_mawe_in_run(upgrade_protocols(bundled)).settings == {"a": CURRENT, "b": CURRENT, "c": own}


def test_a_part_has_no_time_windows():
    column = {"title": "A", "metric": "mawe", "part": "paper", "reading": "segment"}
    with pytest.raises(ConfigError, match="whole video"):
        read_protocol("own", {"columns": {"a": column}}, [])
