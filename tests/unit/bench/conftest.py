"""The fixtures that the tests of the analysis and of the report share."""

from tests.support.report_fixtures import data, pdflatex, report, store  # noqa: F401
