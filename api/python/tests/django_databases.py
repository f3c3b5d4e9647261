"""Connects Django to the databases of the fixture ``db``."""

import contextlib

import pymysql
from django.db import connections

from . import django_site  # noqa: F401  # it configures Django

ALIAS = "rewritten"

pymysql.version_info = (2, 2, 1)  # Django checks it as if it were mysqlclient's
pymysql.install_as_MySQLdb()


def settings_of(engine):
    query = engine.url.query
    return {
        "sqlite": {"ENGINE": "django.db.backends.sqlite3"},
        "postgresql": {"ENGINE": "django.db.backends.postgresql", "USER": "test", "HOST": query.get("host")},
        "mysql": {"ENGINE": "django.db.backends.mysql", "USER": "root", "HOST": query.get("unix_socket")},
    }[engine.dialect.name] | {"NAME": engine.url.database}


@contextlib.contextmanager
def connected(settings, *models):
    """Adds a database under ALIAS, with the tables of some models."""
    connections.settings[ALIAS] = connections.configure_settings({"default": settings})["default"]
    database = connections[ALIAS]
    try:
        with database.schema_editor() as editor:
            for model in models:
                editor.create_model(model)
        yield database
    finally:
        if database.connection:
            database.connection.close()  # Django keeps an in-memory database open
        del connections[ALIAS], connections.settings[ALIAS]
