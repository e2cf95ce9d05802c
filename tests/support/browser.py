"""Wait for and read a page in the browser."""

from __future__ import annotations


def texts(page, selector):
    return [element.text for element in page.find_elements("css selector", selector) if element.is_displayed()]


def center(page, selector):
    box = page.find_element("css selector", selector).rect
    return box["x"] + box["width"] / 2
