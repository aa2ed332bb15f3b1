"""The folders that a program has made. Lightning and DuckDB look for a folder before they write into it."""

from __future__ import annotations

import threading

_LIMIT = 1000


class MadeFolders:
    """Stands for markers that are not stored, so `mkdir` leaves nothing behind. It keeps only the latest folders."""

    def __init__(self) -> None:
        self._paths: tuple[str, ...] = ()  # readers need no lock
        self._lock = threading.RLock()

    def add(self, path: str) -> None:
        with self._lock:
            self._paths = (*(other for other in self._paths if other != path), path)[-_LIMIT:]

    def remove(self, path: str) -> None:
        with self._lock:
            self._paths = tuple(other for other in self._paths if other != path)

    def below(self, folder: str, is_recursive: bool) -> set[str]:
        """Return the folder itself if it was made, and the made folders in it, or else their first levels."""
        found = {path for path in self._paths if f"{path}/".startswith(f"{folder}/")}
        levels = folder.count("/") + 2
        return found if is_recursive else {"/".join(path.split("/")[:levels]) for path in found}
