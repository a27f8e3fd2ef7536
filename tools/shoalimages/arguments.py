"""Lets the options of an action stand anywhere: before its name, and between its operands."""
import argparse
import contextlib
from typing import Any


class ActionParser(argparse.ArgumentParser):
    """The parser of one action. `parent` collects the options before the action's name in `leading`."""

    def __init__(self, parent: argparse.ArgumentParser, leading: list[str], **settings: Any) -> None:
        super().__init__(**settings)
        self.parent, self.leading, self.is_parsing = parent, leading, False

    def add_option(self, name: str, **settings: Any) -> None:
        option = self.add_argument(name, **settings)
        with contextlib.suppress(argparse.ArgumentError):  # the parent has it already
            self.parent.add_argument(name, action=Postpone, const=self.leading, nargs=0 if option.nargs == 0 else 1,
                                     default=argparse.SUPPRESS, help=argparse.SUPPRESS)

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        if self.is_parsing:  # the intermixed parser calls this method
            return super().parse_known_args(args, namespace)
        words, self.is_parsing = [*self.leading, *args], True
        try:
            options, extra = super().parse_known_args(words, namespace)  # first, because the other can lose a `--`
            return self.parse_known_intermixed_args(words, namespace) if extra else (options, extra)
        finally:
            self.is_parsing = False
            self.leading.clear()


class Postpone(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: Any,
                 option_string: str | None = None) -> None:
        self.const.append("=".join([self.option_strings[0], *values]))
