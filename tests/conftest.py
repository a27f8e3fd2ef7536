"""All tests use the compiler of the build, also when pytest is started by hand."""
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tools/build"))

import llvm_tools  # noqa: E402

llvm_tools.put_first_in_path()
