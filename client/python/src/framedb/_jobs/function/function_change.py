"""Compares a run's function with those that have computed the answers in a checkpoint directory."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from ..wire import Message


def other_functions(
    function: Message | None, fingerprints: Iterable[str], parts: Mapping[str, Message]
) -> dict[str, set[str]]:
    """Return the fingerprints that are known to stand for another function, each with the names of what differs."""
    if not function:
        return {}

    others, method = {}, function["fingerprint"].partition(":")[0]
    for fingerprint in fingerprints:
        if fingerprint == function["fingerprint"] or fingerprint.partition(":")[0] != method:
            continue

        theirs = parts.get(fingerprint, {})
        names = {name for name, own in function["parts"].items() if theirs.get(name, own) != own}
        is_extended = function["fingerprint"].startswith(fingerprint + "_")  # an older package has hashed fewer facts
        if names or not (theirs or is_extended):
            others[fingerprint] = names
    return others


def describe_change(others: Mapping[str, set[str]], answers: Counter[str]) -> Message | None:
    """Return what the agent's message `changed` would say."""
    kept = sum(answers[fingerprint] for fingerprint in others)
    differences = {name for fingerprint, names in others.items() if answers[fingerprint] for name in names}
    return {"kept": kept, "mixture": {"differences": sorted(differences)}} if kept else None


def review_mixture(mixture: Message, parts: Mapping[str, Message]) -> Message | None:
    """Compare the functions that an agent knows only by their fingerprints. Return None if they do not differ."""
    fingerprints = mixture["functions"]
    if not all(map(parts.get, fingerprints)):
        return mixture

    differences: set[str] = set()
    for fingerprint in fingerprints:
        function = {"fingerprint": fingerprint, "parts": parts[fingerprint]}
        differences.update(*other_functions(function, fingerprints, parts).values())
    return {"differences": sorted(differences)} if differences else None
