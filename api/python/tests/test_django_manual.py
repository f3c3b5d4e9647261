"""Follows the manual from a new project to a passing test. test_django_conversion runs the other examples."""

from .django_project import EXAMPLES, MANUAL, Project


def test_every_example_names_its_file():
    assert len(EXAMPLES) * 2 == MANUAL.count("```")


def test_new_project(node, tmp_path):
    project = Project(tmp_path, node.environ)
    project.copy_examples("clinic/tests.py", "tenant.yaml", "pytest.ini", "runtests.py")
    project.python("manage.py", "makemigrations")

    # The node of this module has no key email-index, so the tests pass only on the one that they start.
    assert "Ran 1 test" in project.python("runtests.py")
    assert "1 passed" in project.python("-m", "pytest")
