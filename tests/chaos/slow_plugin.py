"""A plugin file whose methods are slow enough to be killed midway."""

from tests.support.tiny_grid import BRIGHTNESS, WALK

FALLS = '''
@method(name="falls", title="Falls", paper="", licence="none", continues_start=True, group="faults")
@dataclass
class Falls:
    """Fails after a while."""
    pause: float = 0.0

    def generate(self, request, start):
        time.sleep(self.pause * 3)
        raise ValueError("fell")
        yield
'''


def plugin_source(pause: float) -> str:
    """Return the source of the plugin file. The method sleeps `pause` seconds between chunks."""
    return (WALK + FALLS + BRIGHTNESS).replace("pause: float = 0.0", f"pause: float = {pause}")
