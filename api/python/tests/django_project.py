"""A Django project outside the checkout, whose files come from the manual. Its commands run in their own processes."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Dict

from .conftest import PROGRAMS, ROOT

MANUAL = (ROOT / "appliance/docs/develop/django.md").read_text()
# Each example starts with a comment that names its file.
EXAMPLES = dict(re.findall(r"^```\w+\n# (\S+)\n(.*?)^```", MANUAL, re.DOTALL | re.MULTILINE))


class Project:
    """The result of 'django-admin startproject shop', with the manual's settings and its application clinic."""

    def __init__(self, directory: Path, environ: Dict[str, str]) -> None:
        self.directory = directory / "project"
        self.directory.mkdir()
        self.environ = {**os.environ, **environ, "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"}
        self.environ.pop("DJANGO_SETTINGS_MODULE", None)
        self.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # each process would spend seconds on compiling Django

        self.python("-m", "django", "startproject", "shop", ".")
        self.add_settings(EXAMPLES["shop/settings.py"])
        self.add_application("clinic")
        self.copy_examples("clinic/models.py")

    def write(self, name: str, text: str) -> None:
        (self.directory / name).write_text(text)

    def copy_examples(self, *names: str) -> None:
        for name in names:
            self.write(name, EXAMPLES[name])

    def add_settings(self, text: str) -> None:
        with open(self.directory / "shop/settings.py", "a") as settings:
            settings.write(text)

    def add_application(self, name: str) -> None:
        (self.directory / name / "migrations").mkdir(parents=True)
        self.write(f"{name}/__init__.py", "")
        self.write(f"{name}/migrations/__init__.py", "")

    def python(self, *arguments: str) -> str:
        """Runs a program that must succeed, and returns all its output."""
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        done = subprocess.run([sys.executable, *arguments], cwd=self.directory, env=self.environ, **options)
        assert done.returncode == 0, done.stdout
        return done.stdout
