# SPDX-License-Identifier: Apache-2.0
"""Adds the --changed, --count and --seed options, and distributes tests among xdist's workers."""
import inspect
import re

import pytest
from harness import ROOT, Failed
from harness.changes import changed_lines

COPY = re.compile(r" \(run \d+\)$")
LAST_FAILED = "cache/lastfailed"


def plain_id(nodeid: str) -> str:
    """Returns a test's id without the number that --count has added."""
    return COPY.sub("", nodeid)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--count", type=int, default=1, help="run each test so many times")
    parser.addoption("--seed", type=int, help="play the scenes of tests/threads with this seed only, and show their traces")
    parser.addoption("--changed", nargs="?", const="", metavar="COMMIT",
                     help="choose the tests whose own text has changed since COMMIT; the default is the upstream branch")


def pytest_configure(config: pytest.Config) -> None:
    if config.option.count < 1:
        raise pytest.UsageError("--count must be at least 1")


def lines_of(item: pytest.Item) -> range:
    if not isinstance(item, pytest.Function):
        return item.lines()
    text, first = inspect.getsourcelines(item.function)
    return range(first, first + len(text))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    chosen = list(items)
    if config.option.changed is not None:
        try:
            changed = changed_lines(config.option.changed)
        except Failed as error:
            raise pytest.UsageError(f"--changed needs a git checkout, and takes a commit: {error}") from None
        chosen = [item for item in chosen if (lines := changed.get(str(item.path.relative_to(ROOT)))) and lines & set(lines_of(item))]
    if config.option.lf:
        # Filter here, because pytest would run every test if none of the failed ones still existed.
        failed = config.cache.get(LAST_FAILED, {})
        chosen = [item for item in chosen if any(node.nodeid in failed for node in item.listchain())]
    config.hook.pytest_deselected(items=list(set(items) - set(chosen)))
    # Start scripts first.  They can take minutes, and would otherwise hold up the end of the run.
    items[:] = sorted(chosen, key=lambda item: item.path.suffix not in ("", ".sh"))


def copy_of(item: pytest.Item, number: int) -> pytest.Item:
    """Copies a test for --count, with a new id.

    A Python test function must keep its name, and pytest has no public API to change only the id.
    """
    if isinstance(item, pytest.Function):
        given = {"callspec": getattr(item, "callspec", None), "fixtureinfo": item._fixtureinfo, "originalname": item.originalname}
    else:
        given = {"subject": item.subject}
    copy, suffix = type(item).from_parent(item.parent, name=item.name, **given), f" (run {number})"
    copy.own_markers = item.own_markers
    if hasattr(copy, "_id"):  # pytest 9.2 and later
        copy._id = item.parent.id.child(item.name + suffix)
    else:
        copy._nodeid += suffix
    return copy


@pytest.hookimpl(tryfirst=True)
def pytest_collection_finish(session: pytest.Session) -> None:
    if (count := session.config.option.count) > 1:
        session.items[:] = [copy_of(item, number) for item in session.items for number in range(1, count + 1)]


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> None:
    config = session.config
    if config.option.count > 1 and not hasattr(config, "workerinput"):
        config.cache.set(LAST_FAILED, dict.fromkeys(map(plain_id, config.cache.get(LAST_FAILED, {})), True))
    if config.option.changed is not None and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> object:
    from xdist.scheduler import LoadScopeScheduling

    class OneAtATime(LoadScopeScheduling):
        """Hands out tests singly.  xdist's batches of hundreds balance badly when a test takes from a millisecond to minutes."""

        def _split_scope(self, nodeid: str) -> str:
            # The tests of a class share running nodes, so keep them on one worker.
            return nodeid.rpartition("::")[0] if nodeid.count("::") > 1 and config.option.count == 1 else nodeid

    return OneAtATime(config, log)
