import pytest

from metrics.names import find_name, find_names, pair_aliases

TITLES = [
    ("svd", "SVD"),
    ("copy", "svd"),
    ("first", "Ours"),
    ("second", "Ours"),
    ("cafe", "Café"),
    ("full", "Full"),
    ("concat", "Full, concatenation"),
    ("pair", "Full, SVD"),
]


@pytest.mark.parametrize(
    ("text", "name"),
    [("svd", "svd"), ("SVD", "svd"), ("FIRST", "first"), ("CAFE\u0301", "cafe"), ("Unknown", "Unknown"), ("", "")],
)
def test_a_name_or_title_is_found_in_any_letter_case(text, name):
    assert find_name(text, TITLES, error=ValueError) == name


@pytest.mark.parametrize(
    ("text", "names"), [("Ours", "first, second"), ("ours", "first, second"), ("Svd", "copy, svd")]
)
def test_an_ambiguous_title_lists_the_names(text, names):
    with pytest.raises(LookupError, match=f"ambiguous.*: {names}$"):
        find_name(text, TITLES, error=LookupError)


def test_an_alias_yields_to_a_title_unless_only_the_alias_is_exact():
    aliases = {"Full": "first", "FULL": "second", "Earlier": "cafe"}
    found = [
        find_name(text, TITLES, pair_aliases(aliases), error=ValueError) for text in ("Full", "FULL", "fULL", "earlier")
    ]
    assert found == ["full", "second", "full", "cafe"]


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("Full,full,concatenation,SVD", ["full", "concat", "svd"]),
        ('"Full,concatenation",SVD', ["concat", "svd"]),
        ("Full,SVD", ["full", "svd"]),
        ("ours,concatenation", ["ours", "concatenation"]),
    ],
)
def test_a_list_may_have_titles_with_commas_and_groups(text, names):
    assert find_names(text.split(","), TITLES, exact=["ours"], error=ValueError) == names
