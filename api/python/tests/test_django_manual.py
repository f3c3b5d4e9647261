"""Follows the manual from a new project to a passing test. test_django_conversion runs the other examples."""

import pytest

from .django_project import EXAMPLES, FIRST_FILES, MANUAL, Project

OWN_CLIENT = """
from cryptoserve_appliance import CryptoServe
from cryptoserve_appliance.django import configure

configure(CryptoServe("shop", server_url=%r, ca=%r, token_file=%r))
"""
# A context and a key version that a development node lacks. A second class makes the run parallel.
VISITS = """
class Visit(models.Model):
    reason = EncryptedEmailField("visits")
    reason_index = BlindIndexField("reason", key="reason-index", version=2)
"""
VISIT_TESTS = """
from clinic.models import Visit

class VisitTests(TestCase):
    def test_search(self):
        self.assertEqual(Visit.objects.create(reason="flu"), Visit.objects.get(reason="flu"))
"""


def manage_after(statement):
    return "-c", f"import sys, multiprocessing, manage; {statement}; manage.main()"


@pytest.fixture
def project(tmp_path):
    """A project on a host without a login or a credential."""
    return Project(tmp_path, {})


def test_every_example_names_its_file():
    assert len(EXAMPLES) * 2 == MANUAL.count("```")


def test_new_project(project):
    lines = [line for name in FIRST_FILES for line in EXAMPLES[name].splitlines() if line]
    assert len(lines) <= 10

    project.python("manage.py", "makemigrations")  # it also runs the system check
    assert "Ran 1 test" in project.python("manage.py", "test")

    project.add_settings('STATIC_ROOT = BASE_DIR / "static"\n')
    project.python("manage.py", "collectstatic", "--dry-run", "--no-input")

    count = "cryptoserve_count", "clinic.Patient.email"
    output = project.python(*manage_after("sys.modules['sqlalchemy'] = None"), *count, status=1)
    assert output.startswith("CommandError: this command needs SQLAlchemy")

    project.copy_examples("tenant.yaml", "pytest.ini")
    assert "1 passed" in project.python("-m", "pytest")


def test_tests_never_use_the_developers_cluster(project, node):
    """That cluster lacks the index keys, so the tests can pass only on their own node."""
    project.environ |= node.environ
    project.append("clinic/models.py", VISITS)
    project.append("clinic/tests.py", VISIT_TESTS)
    project.python("manage.py", "makemigrations")

    output = project.python("manage.py", "test", "--testrunner=django.test.runner.DiscoverRunner", status=1)
    assert "set TEST_RUNNER" in output

    project.add_settings(OWN_CLIENT % (node.url, node.ca, node.environ["CRYPTOSERVE_TOKEN_FILE"]))
    spawning = manage_after("multiprocessing.set_start_method('spawn')")  # each worker imports the settings again
    assert "Ran 2 tests" in project.python(*spawning, "test", "--parallel=2")

    project.add_settings('other = CryptoServe("other")\n')
    assert f"uses {node.url}, not the test node" in project.python("manage.py", "test", status=1)


def test_a_client_that_cannot_be_replaced_is_rejected(project, node):
    own_client = OWN_CLIENT % (node.url, node.ca, node.environ["CRYPTOSERVE_TOKEN_FILE"])
    project.python("manage.py", "makemigrations")

    project.append("shop/urls.py", own_client)
    output = project.python("manage.py", "test", status=1)
    assert f"uses {node.url}, not the test node" in output and "Ran 1 test" not in output

    project.add_settings(own_client)
    project.copy_examples("tenant.yaml", "pytest.ini")
    assert f"uses {node.url}, not the test node" in project.python("-m", "pytest", status=1)
