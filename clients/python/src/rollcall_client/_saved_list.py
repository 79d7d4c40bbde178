"""The list that a watch starts with during an outage: the parent process's, or the cache file's."""

import math
import time

from ._cache import CacheFile
from ._view import Update, View

_MIN_INTERVAL = 2.0
# Keeps the saved age accurate, and restores an entry that a concurrent write has lost.
_REFRESH_INTERVAL = 30.0


class SavedList:
    def __init__(self, key: str, file: CacheFile | None, inherited: View | None) -> None:
        self._key = key
        self._file = file
        self._inherited = inherited
        self._is_restored = False
        self._may_save = False
        self._version = 0
        self._saved_at = -math.inf

    def restore(self, view: View) -> None:
        if (parent := self._inherited) and parent.has_list:
            instances, confirmed_at = parent.instances, parent.confirmed_at
        elif self._file and (saved := self._file.load(self._key)):
            instances, confirmed_at = tuple(saved[0]), saved[1]
        else:
            return
        with view.monitor:
            self._is_restored, view.confirmed_at = True, confirmed_at
            view.apply(True, [(one.id, Update(one)) for one in instances])

    def supersede(self, view: View) -> None:
        """The registry has responded. A restored instance gets no probation."""
        if self._is_restored:
            view.apply(True, [])
        self._is_restored, self._may_save = False, True

    def reject(self, view: View, is_denied: bool) -> None:
        with view.monitor:
            if self._is_restored:  # This client was never allowed to read the list.
                self.supersede(view)
                view.confirmed_at = -math.inf
        self._may_save = False
        if self._file and is_denied:
            self._file.save(self._key, None, 0)

    def save(self, view: View, is_final: bool = False) -> None:
        interval = _REFRESH_INTERVAL if view.version == self._version else _MIN_INTERVAL
        is_due = is_final or time.monotonic() >= self._saved_at + interval
        if self._file and self._may_save and is_due:
            with view.monitor:
                self._version, instances = view.version, view.instances
            self._saved_at = time.monotonic()
            is_kept = view.is_readable and (instances or not view.is_retired)
            self._file.save(self._key, instances if is_kept else None, view.confirmed_at)
