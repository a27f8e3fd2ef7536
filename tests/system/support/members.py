"""Batch scripts with checkpoints on several nodes, and what can happen to them. `sh` is a shell of job_cluster.py.

A script's program takes a number of steps, or with 0 runs until the file `stop` exists. It prints one line for each step."""
import contextlib
import itertools

from limits import HANG_S
from movable import CHECKPOINTS, await_boot, await_checkpoints, row, without

FOLDERS = itertools.count(1)


class Run:
    """One job in a folder of its own. Its script has `command`, in which $1 is the number of steps."""

    def __init__(self, sh, command, shape, options="", protection="", steps=0, sbatch="sbatch"):
        self.sh, self.command, self.shape, self.options, self.sbatch = sh, command, shape, options, sbatch
        self.folder = f"/data/run{next(FOLDERS)}"
        sh(f"mkdir {self.folder}")
        own_options = f"#SBATCH --no-requeue\n#SHOAL {options} {protection}\n" if options or protection else ""
        sh.write(f"{self.folder}.sh", f"#!/bin/sh\n#SBATCH {shape} -o output\n{own_options}{command}")
        self.job = int(sh(f"cd {self.folder}; {sbatch} --parsable {self.folder}.sh {steps}"))

    def show(self):
        return self.sh.json(f"job show {self.job}")

    def story(self):
        return self.sh(f"job why {self.job}; job show {self.job}; job logs --all {self.job} 2>&1 | tail -n 20; "
                       f"tail {self.folder}/output; true")

    def nodes(self):
        return [task["node"] for task in self.show()["tasks"]]

    def lines(self):
        return int(self.sh(f"cat {self.folder}/output 2> /dev/null | wc -l"))

    def until(self, condition, what):
        def holds():
            assert self.show()["state"] in ("pending", "running"), self.story()
            return condition()
        try:
            self.sh.until(holds, what)
        except Exception as error:
            raise AssertionError(f"{error}\n{self.story()}") from error

    def await_steps(self, count=2):
        wanted = self.lines() + count
        self.until(lambda: self.lines() >= wanted, f"the output has {wanted} lines")

    def await_checkpoints(self, count):
        """Also waits for later steps, which a loss then takes back."""
        await_checkpoints(self.sh, self.job, count)
        self.await_steps()

    @contextlib.contextmanager
    def continuing(self):
        """Waits, after the block, until all members have been restored and have made progress."""
        before = row(self.sh, self.job)["moves"]
        yield
        self.until(lambda: row(self.sh, self.job)["moves"] > before, "the members are restored")
        self.await_steps()

    def suspend(self):
        self.sh(f"job suspend {self.job}")
        assert {task["state"] for task in self.show()["tasks"]} == {"pending"}, self.story()

    def resume(self):
        with self.continuing():
            self.sh(f"job resume {self.job}")

    def victim(self):
        """A node of the job. The tests' shell is on node 1."""
        return max(self.nodes())

    def drain_a_node(self):
        node = self.victim()
        try:
            with self.continuing():
                self.sh(f"nodes drain --keep-data --wait {node}")
            assert node not in self.nodes()
        finally:
            self.sh(f"nodes undrain {node}")

    def be_preempted(self):
        with self.continuing():
            self.sh(f"run --job --wait --priority 5 --cpu 1 --node {self.victim()} true")

    def meet_a_maintenance_window(self):
        node = self.victim()
        try:
            with self.continuing():
                self.sh(f"job window repair nodes={node} start=now duration=1h")
            assert node not in self.nodes()
        finally:
            self.sh("job window --remove repair")

    def lose_a_node(self):
        with self.continuing(), without(self.sh, self.victim()):
            pass

    def lose_power(self):
        with self.continuing():
            for node in self.sh.nodes:
                self.sh.cluster.kill(node)
            for node in self.sh.nodes:
                self.sh.cluster.restart(node)
            await_boot(self.sh, self.sh.nodes)

    def checkpoint_files(self, rank, suffix):
        """From the oldest to the newest."""
        folder = f"{CHECKPOINTS}/{self.job << 20 | rank:x}"
        numbers = [int(name.split(".")[0], 16) for name in self.sh(f"ls {folder}").split() if name.endswith(suffix)]
        return [f"{folder}/{number:x}{suffix}" for number in sorted(numbers)]

    def results(self):
        assert self.sh.cluster.exec(1, f"job wait {self.job}", HANG_S).status == 0, self.story()
        return self.sh(f"cd {self.folder}; cat output; rm -f stop; sha256sum *")

    def finish_like_an_undisturbed_run(self):
        self.sh(f"touch {self.folder}/stop")
        results = self.results()
        assert results == Run(self.sh, self.command, self.shape, self.options, "", self.lines(), self.sbatch).results()
