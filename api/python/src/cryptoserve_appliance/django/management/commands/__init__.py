"""Django finds one command in each module of this package, and imports the package only to run one."""

import importlib.util

from django.core.management.base import CommandError

if importlib.util.find_spec("sqlalchemy") is None:
    raise CommandError("this command needs SQLAlchemy; install cryptoserve-appliance[django]")
