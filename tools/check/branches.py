"""Finds C code that hides a branch or an assignment in an expression.

The check reads tokens and expands no macro. A `?:` that only chooses a value is allowed."""
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from conditionals import TOKEN

OPERATOR = re.compile(r"&&|\|\||\+\+|--|->|[-+*/%&|^]=|<<=?|>>=?")
DIRECTIVE = re.compile(r"^[ \t]*#(?:\\\n|[^\n])*", re.M)
ASSIGNMENTS = {"=", "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=", "<<=", ">>="}
COMPARISONS = {"==", "!=", "<", ">", "<=", ">="}
LOGICAL = {"&&", "||"}
ARITHMETIC = {"+", "-", "*"}
ERROR_VARIABLE = re.compile(r"(\w+_)?(err|error)")
ERROR_CONSTANT = re.compile(r"E_[A-Z_]+|-?E[A-Z2]{2,}")
STATEMENT_HEAD = re.compile(r"if|for|while|switch|\w*EACH\w*|\w*for_each\w*")
TRUTH_NAME = re.compile(r"(\w+_)?(is|has)_\w+")

IN_CONDITION = "assign before the condition, not inside it"
ERROR_CHAIN = "use TRY of <base/try.h>, or `if`, instead of `err ? err :`"
KEEPS_VALUE = "use `if` to assign only in the branch that changes the value"
CHOOSES_ACTION = "use `if` to choose an action"
COUNTS_TRUTH = "use `if` instead of computing with a truth value"
LOOP_IN_LINE = "give the loop braces, so that its body gets a line of its own"


@dataclass
class Item:
    """A token, or an opening bracket with all that it encloses."""
    text: str
    line: int
    inside: list["Item"] = field(default_factory=list)


Items = Sequence[Item]


def parse(source: str) -> list[Item]:
    source = DIRECTIVE.sub(lambda directive: "\n" * directive[0].count("\n"), source)
    levels: list[list[Item]] = [[]]
    line = 1
    for match in re.finditer(f"{OPERATOR.pattern}|{TOKEN.pattern}", source, re.DOTALL):
        text = match[0]
        if text in (")", "]", "}"):
            levels = levels[:-1] or levels
        elif text != "\n" and not text.startswith(("/*", "//")):
            levels[-1].append(Item(text, line))
            if text in ("(", "[", "{"):
                levels.append(levels[-1][-1].inside)
        line += text.count("\n")
    return levels[0]


def texts(items: Items) -> list[str]:
    return [item.text for item in items]


def spelling(items: Items) -> list[object]:
    return [(item.text, spelling(item.inside)) for item in items]


def split(items: Items, separator: str) -> list[list[Item]]:
    parts: list[list[Item]] = [[]]
    for item in items:
        if item.text == separator:
            parts.append([])
        else:
            parts[-1].append(item)
    return parts


def bare(items: Items) -> Items:
    while texts(items) == ["("]:
        items = items[0].inside
    return items


def assigns(items: Items) -> bool:
    """An `=` between braces initializes a compound literal, and so does one after `.field` in a macro's argument."""
    return any(item.text in ASSIGNMENTS or (item.text != "{" and assigns(item.inside))
               for argument in split(items, ",") if texts(argument[:1]) != ["."] for item in argument)


def is_call(items: Items) -> bool:
    """A name in capitals is a macro that computes a value."""
    return len(items) == 2 and items[1].text == "(" and items[0].text.islower() and items[0].text != "sizeof"


def is_error(items: Items) -> bool:
    text = "".join(texts(items))
    return bool(ERROR_CONSTANT.fullmatch(text) or ERROR_VARIABLE.fullmatch(text))


def is_truth(items: Items) -> bool:
    words = texts(bare(items))
    if not words or "?" in words:
        return False
    if set(words) & (COMPARISONS | LOGICAL):
        return True
    names = [word for word in words if word not in ("(", "[")]
    is_one_operand = all(word in ("!", "->", ".") or word.isidentifier() for word in names)
    return is_one_operand and (words[0] == "!" or bool(names and TRUTH_NAME.fullmatch(names[-1])))


def is_number(items: Items) -> bool:
    return "".join(texts(items)).removeprefix("-").isdigit()


def ends_with_alternative_call(items: Items) -> bool:
    """In `f() || g()`, the second call is an action that depends on the result of the first."""
    return len(items) == 5 and is_call(items[:2]) and items[2].text == "||" and is_call(items[3:])


def truth_variables(items: Items) -> set[str]:
    """The names that are declared as a single bool, at any depth."""
    names: set[str] = set()
    declares = False
    for before, item, after in zip(["", *texts(items)], items, [*texts(items[1:]), ","]):
        if item.text in ("bool", ";"):
            declares = item.text == "bool"
        if before == "bool" and after in ("=", ";", ",") or declares and before == "," and after == "=":
            names.add(item.text)
        names |= truth_variables(item.inside)
    return names


def truth_arithmetic(items: Items, variables: set[str]) -> Iterator[int]:
    """Yields the lines in which one of the variables is an operand of an addition, a subtraction or a product."""
    words = ["", "", *texts(items), ""]
    for at, item in enumerate(items, 2):
        before, after = words[at - 2] if words[at - 1] == "!" else words[at - 1], words[at + 1]
        is_variable = item.text in variables and before not in (".", "->") and after not in ("?", "[", "(", ".", "->")
        if is_variable and (before in (*ARITHMETIC, "+=", "-=") or after in ARITHMETIC):
            yield item.line
        yield from truth_arithmetic(item.inside, variables)


def choices_of(items: Items) -> list[Items]:
    """The two branches of a conditional expression, or nothing."""
    words = texts(items)
    if "?" not in words or ":" not in words:
        return []
    return [items[words.index("?") + 1:words.index(":")], items[words.index(":") + 1:]]


def statements(items: Items) -> Iterator[Items]:
    """Yields the text before each semicolon of a block, without the heads of the statements that enclose it."""
    start = 0
    for at, item in enumerate(items):
        before = items[at - 1].text if at else ""
        is_head = item.text == "(" and bool(STATEMENT_HEAD.fullmatch(before))
        is_block = item.text == "{" and at == start
        is_label = item.text == ":" and "?" not in texts(items[start:at])
        if item.text == ";":
            yield items[start:at]
        if item.text in (";", "else", "do") or is_head or is_block or is_label:
            start = at + 1


def statement_advice(statement: Items) -> str | None:
    words = texts(statement)
    target: Items = []
    operator, value = "", statement
    if words[:1] == ["return"]:
        operator, value = "return", bare(statement[1:])
    elif positions := [at for at, word in enumerate(words) if word in ASSIGNMENTS]:
        at = positions[0]
        target, operator, value = statement[:at], words[at], bare(statement[at + 1:])
    words = texts(value)
    if "," in words:
        return None
    if operator in ("+=", "-=") and is_truth(value):
        return COUNTS_TRUTH
    if not operator and set(words) & {"?", *LOGICAL}:
        return CHOOSES_ACTION
    choices = choices_of(value)
    if choices and ends_with_alternative_call(value[:words.index("?")]) and all(map(is_number, choices)):
        return CHOOSES_ACTION
    if operator == "=" and spelling(target) in map(spelling, choices):
        return KEEPS_VALUE
    if not any(map(is_call, choices)):
        return None
    if target and ERROR_VARIABLE.fullmatch(target[-1].text):
        return CHOOSES_ACTION
    if operator == "return" and all(is_call(choice) or is_error(choice) for choice in choices):
        return CHOOSES_ACTION
    return None


def condition_of(keyword: str, head: Item) -> Items:
    if keyword == "for":
        return [item for part in split(head.inside, ";")[1:2] for item in part]
    return head.inside if keyword in ("if", "while", "switch") else []


def visit(items: Items) -> Iterator[tuple[int, str]]:
    for at, item in enumerate(items):
        words = texts(items[at:at + 4])
        if item.text == "(" and at and assigns(condition_of(items[at - 1].text, item)):
            yield items[at - 1].line, IN_CONDITION
        if item.text == "(" and at and items[at - 1].text == "if":
            choices = choices_of(item.inside)
            if choices and all(map(is_call, choices)):
                yield item.line, CHOOSES_ACTION
        if item.text == "(" and at and items[at - 1].text == "for":
            if COUNTS_TRUTH in map(statement_advice, split(item.inside, ";")[::2]):
                yield item.line, COUNTS_TRUTH
        if "for_each" in item.text and words[1:2] == ["("] and words[2:3] in (["if"], ["for"], ["while"]):
            if items[at + 2].line == item.line:
                yield item.line, LOOP_IN_LINE
        if item.text in ("?", *LOGICAL) and at:
            operands = items[at - 1:at] if item.text == "?" else [*items[at - 1:at], *items[at + 1:at + 3]]
            if any(operand.text == "(" and assigns(operand.inside) for operand in operands):
                yield item.line, IN_CONDITION
        if words[1:] == ["?", item.text, ":"] and ERROR_VARIABLE.fullmatch(item.text):
            yield item.line, ERROR_CHAIN
        if item.text == "{":
            for statement in statements(item.inside):
                if advice := statement_advice(statement):
                    yield statement[0].line, advice
        yield from visit(item.inside)


def findings(source: str) -> list[tuple[int, str]]:
    """Returns line numbers, each with its advice."""
    items = parse(source)
    found = set(visit(items))
    for parameters, body in zip(items, items[1:], strict=False):
        if parameters.text == "(" and body.text == "{":
            found |= {(line, COUNTS_TRUTH) for line in truth_arithmetic(body.inside, truth_variables([parameters, body]))}
    return sorted(found)
