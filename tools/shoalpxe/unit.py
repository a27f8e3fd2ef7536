"""A systemd unit for the server."""
import json

TEMPLATE = """[Unit]
Description=Shoal network boot server on {interface}
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStart={command}
Restart=always
RestartSec=5
PrivateTmp=yes

[Install]
WantedBy=multi-user.target
"""


def quote(word: str) -> str:
    plain = word and all(character.isalnum() or character in "-_./" for character in word)
    return word if plain else json.dumps(word, ensure_ascii=False).replace("%", "%%").replace("$", "$$")


def render(interface: str, command: list[str]) -> str:
    return TEMPLATE.format(interface=interface.replace("%", "%%"), command=" ".join(map(quote, command)))
