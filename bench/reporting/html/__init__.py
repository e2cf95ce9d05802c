"""The HTML page of a report, with its video previews and filmstrips."""
