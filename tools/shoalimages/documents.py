"""Reads the JSON documents of an image as Docker does: a key matches in any letter case, and null means a missing value."""
import json
import re
from typing import Any, TypeVar

from shoalcluster.paths import ClusterError

Document = dict[str, Any]
Value = TypeVar("Value")
TYPE_NAMES: dict[type, str] = {dict: "an object", list: "a list", str: "a string", int: "an integer"}


def checked(value: object, kind: type[Value], name: str) -> Value:
    if value is None:
        return kind()
    if isinstance(value, str):
        value = re.sub("[\ud800-\udfff]", "\ufffd", value)  # JSON can spell half a surrogate pair, and UTF-8 cannot
    if not isinstance(value, kind):
        raise ClusterError(f"the image is invalid: {name} must be {TYPE_NAMES[kind]}, but is {json.dumps(value):.60}")
    return value


def parse(data: bytes, name: str) -> Document:
    try:
        return checked(json.loads(data.decode(errors="replace")), dict, f"its {name}")
    except (ValueError, RecursionError) as error:
        raise ClusterError(f"the image is invalid: its {name} is not JSON ({error})") from error


def lookup(document: Document, key: str) -> object:
    return {name.lower(): value for name, value in document.items()}.get(key.lower())


def field(document: Document, key: str, kind: type[Value]) -> Value:
    """A missing field has the empty value of its type."""
    return checked(lookup(document, key), kind, key)


def items(document: Document, key: str, kind: type[Value]) -> list[Value]:
    return [checked(item, kind, f"an item of {key}") for item in field(document, key, list)]
