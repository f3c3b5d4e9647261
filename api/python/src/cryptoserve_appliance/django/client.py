"""Creates the client on first use, so that commands such as makemigrations need neither a node nor a credential."""

from __future__ import annotations

import sys
from typing import Any, List

from django.apps import apps
from django.conf import settings

from .. import fields, files, testing
from ..column_values import ColumnOptions
from ..errors import CryptoServeError
from ..service import CryptoServe


def declared_fields() -> List[Any]:
    """Returns the encrypted fields of all installed models."""
    own = (field for model in apps.get_models() for field in model._meta.local_fields)
    return [field for field in own if isinstance(field, ColumnOptions)]


def ensure_configured() -> None:
    """Configures a client with the SDK's usual credential, unless there is one. Racing threads are harmless."""
    if fields.is_configured():
        _reject_foreign_client()
        return

    if _is_testing() and not _selects_test_node():
        raise CryptoServeError(
            "tests need a development node, so that they cannot reach a real cluster",
            hint='set TEST_RUNNER = "cryptoserve_appliance.django.testing.TestRunner", '
            "or cryptoserve_manifest for pytest",
        )

    project = (settings.SETTINGS_MODULE or "django").partition(".")[0]
    contexts = sorted({field.context_name for field in declared_fields()})
    fields.configure(CryptoServe(project, contexts=contexts))


def _reject_foreign_client() -> None:
    """Keeps tests on their node. It runs at each use, because any module can call configure when it is imported."""
    if not _selects_test_node():
        return

    if servers := sorted(fields.configured_servers() - testing.started_urls):
        raise CryptoServeError(
            f"the client of the encrypted fields uses {', '.join(servers)}, not the test node",
            hint="let the client that is passed to configure take its server from CRYPTOSERVE_SERVER",
        )


def _is_testing() -> bool:
    """Whether setup_test_environment is in effect, as it is under Django's test runners and pytest-django."""
    utils = sys.modules.get("django.test.utils")
    return utils is not None and hasattr(utils._TestState, "saved_data")


def _selects_test_node() -> bool:
    return bool(testing.started_urls) and files.variable("CRYPTOSERVE_SERVER") in testing.started_urls
