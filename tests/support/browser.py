"""Operate a page in the browser with real clicks and keys, wait for it, and read it."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from selenium.webdriver import Chrome

ENTER, ESCAPE, SHIFT, SPACE = "\ue007", "\ue00c", "\ue008", " "
PAGE_UP, PAGE_DOWN, END, HOME, LEFT, RIGHT = "\ue00e", "\ue00f", "\ue010", "\ue011", "\ue012", "\ue014"
UP, DOWN, BACKSPACE = "\ue013", "\ue015", "\ue003"

LINKS = """
const links = [...document.querySelectorAll("a[href]")].map((a) => a.getAttribute("href"));
const pictures = [...document.querySelectorAll("img, source")];
return [links, pictures.map((i) => i.getAttribute("src") || i.getAttribute("srcset"))];
"""


def find(page, selector):
    return page.find_element("css selector", selector)


def reveal(page, target):
    """Scroll a selector's first element, or an element, to the middle of the window, and return it."""
    element = find(page, target) if isinstance(target, str) else target
    page.execute_script("arguments[0].scrollIntoView({ block: 'center', inline: 'end' })", element)
    return element


def click(page, *targets):
    for target in targets:
        reveal(page, target).click()


def act(page):
    from selenium.webdriver import ActionChains

    return ActionChains(page, duration=0)


def press(page, *keys):
    """Type keys into whatever has the focus."""
    act(page).send_keys(*keys).perform()


def drag(page, selector, *fractions):
    """Press the mouse at the first fraction of an element's width, and release it at the last."""
    element = reveal(page, selector)
    first, *others = (round((fraction - 0.5) * element.size["width"]) for fraction in fractions)
    actions = act(page).move_to_element_with_offset(element, first, 0).click_and_hold()
    for offset in others:
        actions.move_to_element_with_offset(element, offset, 0)
    actions.release().perform()


@contextmanager
def download(page, path):
    """Save the file that the page downloads within this block."""
    with TemporaryDirectory(dir=path.parent) as folder:
        page.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": folder})
        yield
        (file,) = wait_until(lambda: [file for file in Path(folder).glob(f"*{path.suffix}") if file.stat().st_size])
        file.rename(path)


def is_in_window(page, element):
    """Return whether all of an element can be seen without scrolling."""
    script = """
        const box = arguments[0].getBoundingClientRect();
        return box.width > 0 && box.top >= 0 && box.left >= 0 && box.bottom <= innerHeight && box.right <= innerWidth;
    """
    return page.execute_script(script, element)


def texts(page, selector):
    return [element.text for element in page.find_elements("css selector", selector) if element.is_displayed()]


def center(page, selector):
    box = page.find_element("css selector", selector).rect
    return box["x"] + box["width"] / 2


def wait_until(read: Callable[[], Any], description: str = "", seconds: float = 240.0) -> Any:
    """Poll a function until it returns a truthy value, and return that value."""
    end = time.monotonic() + seconds
    while not (found := read()):
        assert time.monotonic() < end, f"still not true: {description or read}"
        time.sleep(0.05)
    return found


def wait_for_script(page: Chrome, script: str) -> Any:
    return wait_until(lambda: page.execute_script(script), script)


def wait_for_videos(page: Chrome) -> None:
    wait_for_script(page, "const v = [...document.querySelectorAll('#grid video')];"
               "return v.length > 0 && v.every((e) => e.readyState === 4)")  # fmt: skip


def find_dead_links(page: Chrome, report: Path) -> list[str]:
    links, images = page.execute_script(LINKS)
    anchors = [link[1:] for link in links if link.startswith("#") and "?" not in link]
    dead = [a for a in anchors if not page.execute_script("return !!document.getElementById(arguments[0])", a)]
    files = [link.partition("#")[0] for link in [*links, *images] if not link.startswith("#")]
    return dead + [link for link in files if not (report.parent / link).is_file()]


def read_settled_times(page: Chrome, selector: str) -> list[float]:
    """Return the time of some players, once they have loaded their videos and finished seeking."""
    script = f"""
        const videos = [...document.querySelectorAll("{selector}")];
        return videos.every((video) => video.readyState >= 2 && !video.seeking) && videos.map((v) => v.currentTime);
    """
    return wait_for_script(page, script)
