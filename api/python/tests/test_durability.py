"""Files are on disk before a call returns."""

import errno
import os
import re
import stat
from pathlib import Path
from typing import List

import pytest

from cryptoserve_appliance import files


def test_file_and_new_directories_are_synced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced: List[int] = []
    monkeypatch.setattr(os, "fsync", lambda handle: synced.append(os.fstat(handle).st_ino))
    file = tmp_path / "home" / "apps" / "app.json"

    files.write(file, {})

    assert synced == [path.stat().st_ino for path in (tmp_path / "home", tmp_path, file, file.parent)]


def test_only_an_unsupported_directory_sync_is_tolerated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    results = [errno.EINVAL, errno.EIO]

    def fsync(handle: int) -> None:
        if stat.S_ISDIR(os.fstat(handle).st_mode):
            raise OSError(results.pop(0), "fsync")

    monkeypatch.setattr(os, "fsync", fsync)
    files.write(tmp_path / "app.json", {})
    with pytest.raises(OSError):
        files.write(tmp_path / "app.json", {})


def test_only_one_module_writes_files() -> None:
    writes = re.compile(r'mkdir|makedirs|mkstemp|write_(text|bytes)|os\.(replace|rename)|open\(.*"[wax]b?\+?"')
    modules = Path(files.__file__).parent.rglob("*.py")

    assert [module.name for module in modules if writes.search(module.read_text("utf-8"))] == ["staging.py"]
