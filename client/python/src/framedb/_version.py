"""The version of the installed package."""

import os

_PREFIX, _SUFFIX = "framedb-", ".dist-info"


def installed_version() -> str:
    """Return the version in the name of pip's record beside the package, or "0+unknown" in a checkout.

    importlib.metadata would slow down the import, and could find another copy of the package.
    """
    try:
        names = os.listdir(os.path.dirname(os.path.dirname(__file__)))
    except OSError:
        names = []

    records = [name for name in names if name.startswith(_PREFIX) and name.endswith(_SUFFIX)]
    return max(records)[len(_PREFIX) : -len(_SUFFIX)] if records else "0+unknown"
