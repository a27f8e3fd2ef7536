"""Lets a script that make has not started find the LLVM tools of the build."""
import os
from pathlib import Path


def folder() -> str:
    settings = (line.partition("=") for line in Path(__file__).with_name("versions").read_text().splitlines())
    return next(value for name, _, value in settings if name == "LLVM_FOLDER")


def put_first_in_path() -> None:
    """A caller that already has the folder in PATH has chosen the order."""
    if folder() not in os.get_exec_path():
        os.environ["PATH"] = os.pathsep.join([folder(), *os.get_exec_path()])
