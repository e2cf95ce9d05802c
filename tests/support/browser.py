"""Wait for and read a page in the browser."""

from __future__ import annotations

import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from selenium.webdriver import Chrome

LINKS = """
const links = [...document.querySelectorAll("a[href]")].map((a) => a.getAttribute("href"));
const pictures = [...document.querySelectorAll("img, source")];
return [links, pictures.map((i) => i.getAttribute("src") || i.getAttribute("srcset"))];
"""


def texts(page, selector):
    return [element.text for element in page.find_elements("css selector", selector) if element.is_displayed()]


def center(page, selector):
    box = page.find_element("css selector", selector).rect
    return box["x"] + box["width"] / 2


def wait_for_script(page: Chrome, script: str, seconds: float = 240.0) -> Any:
    """Poll a script until it returns a truthy value, and return that value."""
    end = time.monotonic() + seconds
    while not (found := page.execute_script(script)):
        assert time.monotonic() < end, f"still not true: {script}"
        time.sleep(0.1)
    return found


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
