"""A Django project with one app, for the tests. Importing it configures Django.

The database "default" is SQLite, and "postgresql" is the server of the fixture ``postgres``. The fixture ``site`` runs
a test on each; it routes every query to that database, with empty tables for the app.
"""

import contextlib
import tempfile

import django
import pytest
from django.apps import apps
from django.conf import settings
from django.db import connections

DATABASES = ["default", "postgresql"]
_directory = tempfile.TemporaryDirectory(prefix="django")  # a file, because async views query from other threads


class Router:
    alias = "default"

    def db_for_read(self, model, **hints):
        return self.alias

    db_for_write = db_for_read


settings.configure(
    SECRET_KEY="test",
    ALLOWED_HOSTS=["testserver"],
    DEFAULT_AUTO_FIELD="django.db.models.AutoField",
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": f"{_directory.name}/test.db",
            "OPTIONS": {"init_command": "PRAGMA synchronous=OFF; PRAGMA journal_mode=MEMORY"},
        },
        # The fixture replaces HOST by the server's socket directory.
        "postgresql": {
            "ENGINE": "django.db.backends.postgresql",
            "USER": "test",
            "NAME": "postgres",
            "HOST": _directory.name,
        },
    },
    DATABASE_ROUTERS=[Router()],
    INSTALLED_APPS=[
        "cryptoserve_appliance.django",
        "django.contrib.admin.apps.SimpleAdminConfig",
        "django.contrib.auth",
        "django.contrib.contenttypes",
        f"{__name__}.clinic",
    ],
    ROOT_URLCONF=f"{__name__}.clinic.urls",
    STATIC_URL="/static/",
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "APP_DIRS": True,
            "OPTIONS": {"context_processors": ["django.template.context_processors.request"]},
        }
    ],
)
django.setup()


@contextlib.contextmanager
def tables(connection, *models):
    """Creates the tables of models for a block."""
    with connection.schema_editor() as editor:
        for model in models:
            editor.create_model(model)
    try:
        yield
    finally:
        with connection.schema_editor() as editor:
            for model in reversed(models):
                editor.delete_model(model)


@pytest.fixture(params=DATABASES)
def connection(request, application, monkeypatch):
    """The connection that every query is routed to, with the client configured."""
    if request.param == "postgresql":
        connections["postgresql"].settings_dict["HOST"] = request.getfixturevalue("postgres")
        with connections["postgresql"].cursor() as cursor:  # other modules leave their tables in the shared server
            cursor.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    monkeypatch.setattr(Router, "alias", request.param)
    yield connections[request.param]
    connections[request.param].close()


@pytest.fixture
def site(connection):
    """Like ``connection``, with empty tables for the app's models."""
    with tables(connection, *(m for m in apps.get_app_config("clinic").get_models() if not m._meta.proxy)):
        yield connection
