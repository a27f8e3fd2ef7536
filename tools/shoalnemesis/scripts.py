"""Plain scripts of sbatch, which run during each episode. Each must have the right result, or not be COMPLETED."""
import shlex

from .files import FOLDER, Workload

WAIT = "sleep 15"  # for the faults to begin. A drain waits for the script, so it ends by itself
SCRIPTS = {"appends": f"seq 50 >>numbers; {WAIT}; seq 51 100 >>numbers",
           "skips": f"[ -e numbers ] || {{ seq 50 >numbers; {WAIT}; seq 51 100 >>numbers; }}"}
RIGHT = [str(number) for number in range(1, 101)]
PLACE = f"{FOLDER}/scripts"


class Scripts:
    def __init__(self, files: Workload) -> None:
        self.files, self.episode = files, 0
        self.folders: dict[str, str] = {}  # by the id of the job

    def begin_episode(self) -> None:
        """Each script takes a CPU, so they spread over the nodes."""
        self.episode += 1
        for name, script in SCRIPTS.items():
            for copy in range(2):
                folder = f"{PLACE}/{self.episode}-{name}-{copy}"
                done, output = self.files.run(1, f"mkdir -p {folder} && sbatch --parsable -D {folder} "
                                                 f"--wrap {shlex.quote(f'set -e; {script}')}")
                if done:
                    self.folders[output.split()[-1]] = folder

    def finish(self) -> str:
        completed = repeated = 0
        for job, folder in self.folders.items():
            if self.files.run(1, f"job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o State")[1].split() != ["COMPLETED"]:
                continue
            completed += 1
            repeated += self.files.run(1, f"grep -q 'starts afresh' {folder}/slurm-{job}.out")[0]
            numbers = self.files.run(1, f"cat {folder}/numbers")[1].split()
            if numbers != RIGHT:
                self.files.note(f"job {job} is COMPLETED, but {folder}/numbers has {numbers}")
        return f"{completed} of {len(self.folders)} plain scripts completed, {repeated} of them after an undo"
