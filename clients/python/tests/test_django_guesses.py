"""No setting, option or flag is ignored, and a refusal says what to write."""

import pytest
from sites import Site


@pytest.mark.parametrize("walk", ["settings", "harmless_mistakes", "schedules", "tasks", "flags"])
def test_a_guess_works_or_is_corrected(start, listener_url, walk):
    Site(start, listener_url, "unused").run(f"import guesses; guesses.{walk}()")
