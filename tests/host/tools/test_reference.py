"""The manual's link check and its generated tables."""
import pytest

import reference

TARGET = """# Why did it fail?
## `fsync` and O_DIRECT in /data
## Upgrading from 0.4
## A [linked](page.md) set-up
## Limits
### Limits
```sh
# fenced comment
array[1](not-a-link)
```

    # indented comment
"""


def problems(top, link):
    (top / "docs").mkdir()
    (top / "docs/target.md").write_text(TARGET)
    (top / "docs/page.md").write_text(f"# Own heading\n\nSee [this]({link}).\n")
    (top / "source.c").touch()
    return reference.broken_links(top, ["docs/page.md", "docs/target.md"])


@pytest.mark.parametrize("link", [
    "target.md", "#own-heading", "target.md#why-did-it-fail", "target.md#fsync-and-o_direct-in-data",
    "../docs/target.md#upgrading-from-04", "target.md#a-linked-set-up", "target.md#limits", "target.md#limits-1",
    "../source.c#L3", "https://example.org/page.md#elsewhere"])
def test_a_good_link_passes(tmp_path, link):
    assert problems(tmp_path, link) == []


@pytest.mark.parametrize("link", [
    "#limits", "target.md#own-heading", "target.md#limit", "target.md#limits-2", "target.md#fenced-comment",
    "target.md#indented-comment"])
def test_a_missing_heading_is_named(tmp_path, link):
    assert problems(tmp_path, link) == [f"docs/page.md: broken link to {link}: no such heading"]


def test_a_missing_file_is_named(tmp_path):
    assert problems(tmp_path, "absent.md#limits") == ["docs/page.md: broken link to absent.md"]


def test_a_slurm_option_is_not_listed_for_a_command_that_implements_it(tmp_path):
    folder = tmp_path / "user/bin/shoal/slurm"
    folder.mkdir(parents=True)
    (folder / "options.c").write_text('/* Options of sbatch and srun. */\nIGNORED("layout", 0, CLI_VALUE),\n'
                                      'IGNORED("hint", 0, CLI_VALUE),\n')
    (folder / "srun.c").write_text('CLI_TEXT("layout", 0, &layout),\n')
    assert reference.slurm_options(tmp_path).splitlines()[2:] == ["| sbatch | `--layout` | No effect |",
                                                                  "| sbatch, srun | `--hint` | No effect |"]
