"""Programs that move their bytes without the names server still learn of its end."""
from shell_machine import Machine


def test_a_busy_pipe_and_a_large_file_fail_after_a_restart(tmp_path):
    with Machine(tmp_path) as one:
        one.expect(r"\$ ")
        one.type("test_process --outlive-names\r")
        one.expect("both have failed")
