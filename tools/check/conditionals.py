"""Finds conditional expressions in C that hold another one, in the condition or in a branch.

The check reads tokens and expands no macro. Conditionals side by side, as in two arguments of a call, are allowed."""
import re
from dataclasses import dataclass

TOKEN = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\\\n|\n|\w+|<<=|>>=|[=!<>]=|\S""", re.DOTALL)
STATEMENT_HEADS = ("if", "for", "while", "switch")
EXPRESSION_ENDS = (",", ";", "=", "<<=", ">>=", "return")


@dataclass
class Group:
    """The text between two brackets, as far as it has been read."""
    is_operand: bool = False  # not a block or the head of a statement
    has_conditional: bool = False
    expression_has_conditional: bool = False
    in_branch: bool = False

    def end_expression(self) -> None:
        self.expression_has_conditional = self.in_branch = False


def nested_lines(source: str) -> list[int]:
    groups = [Group()]
    lines = set()
    previous = ""
    in_directive = False
    for match in TOKEN.finditer(source):
        token, group = match[0], groups[-1]
        if token == "?":
            if group.expression_has_conditional or any(outer.in_branch for outer in groups):
                lines.add(source.count("\n", 0, match.start()) + 1)
            group.has_conditional = group.expression_has_conditional = group.in_branch = True
        elif token in ("(", "[", "{"):
            groups.append(Group(is_operand=token != "{" and previous not in STATEMENT_HEADS))
        elif token in (")", "]", "}") and len(groups) > 1:
            groups.pop()
            if group.is_operand and group.has_conditional:
                groups[-1].has_conditional = groups[-1].expression_has_conditional = True
        elif token in EXPRESSION_ENDS:
            group.end_expression()
        elif token == "#":
            in_directive = True
        elif token == "\n" and in_directive:
            in_directive = False
            group.end_expression()
        previous = token
    return sorted(lines)
