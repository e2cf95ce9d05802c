"""Build and split a cell's name. It is the cell's entry in run.json, and the path of its files below `cells/`.

Example:
    >>> name = format_cell_name("svd", "e7a8e05d2a85f746")
    >>> name, get_method(name), get_key(name)
    ('svd/e7a8e05d2a85f746', 'svd', 'e7a8e05d2a85f746')
"""


def format_cell_name(method: str, key: str) -> str:
    """Return the name of the cell with this method and cache key."""
    return f"{method}/{key}"


def get_method(cell_name: str) -> str:
    """Return the method in a cell's name."""
    return cell_name.partition("/")[0]


def get_key(cell_name: str) -> str:
    """Return the cache key in a cell's name."""
    return cell_name.partition("/")[2]
