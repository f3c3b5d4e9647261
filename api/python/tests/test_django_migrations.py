"""Encrypted fields in migrations."""

from datetime import date

import pytest
from django.db import migrations, models
from django.db.migrations.state import ModelState, ProjectState
from django.db.migrations.writer import MigrationWriter

from cryptoserve_appliance import fields
from cryptoserve_appliance.django import BlindIndexField, EncryptedColumnError, EncryptedDateField, EncryptedTextField

from .django_site import connection  # noqa: F401
from .django_site.clinic.models import Patient
from .postgres import INDEX_KEY


class Project:
    """An app with the model Person, and its migrations so far."""

    def __init__(self, connection):
        self.connection, self.state = connection, ProjectState()

    def migrate(self, *operations):
        migration = migrations.Migration("next", "shop")
        migration.operations = operations
        with self.connection.schema_editor() as editor:
            self.state = migration.apply(self.state.clone(), editor)

    def start(self, **members):
        boss = models.ForeignKey("shop.Person", models.CASCADE, null=True)
        self.migrate(
            migrations.CreateModel(
                "Person", [("id", models.AutoField(primary_key=True)), ("boss", boss), *members.items()]
            )
        )

    @property
    def people(self):
        return self.state.apps.get_model("shop", "Person").objects

    def stored(self, column):
        with self.connection.cursor() as cursor:
            cursor.execute(f"SELECT {column} FROM shop_person ORDER BY id")
            return [value for value, in cursor.fetchall()]


@pytest.fixture
def project(connection):
    yield Project(connection)
    with connection.cursor() as cursor:
        cursor.execute("DROP TABLE IF EXISTS shop_person")


def text(**options):
    return EncryptedTextField("user-pii", bound=True, **options)


def index(source="email", **options):
    return BlindIndexField(source, key=INDEX_KEY, **options)


def alter(field):
    return migrations.AlterField("person", "email", field)


def test_fields_are_written_with_their_public_names():
    for name, field in ModelState.from_model(Patient).fields.items():
        source, imports = MigrationWriter.serialize(field)
        scope = {}
        exec("\n".join(imports) + f"\nimport cryptoserve_appliance.django\nfield = {source}", scope)

        assert scope["field"].deconstruct()[1:] == Patient._meta.get_field(name).deconstruct()[1:]
        assert source.startswith(
            ("models.", "cryptoserve_appliance.django.Encrypted", "cryptoserve_appliance.django.Blind")
        )
        assert "unique" not in source or name == "email_index"


def test_existing_rows_get_an_encrypted_default_and_its_index(project):
    project.start(email=text(null=True), email_index=index())
    project.people.create(email="ann")
    project.people.create()

    project.migrate(
        migrations.AddField("person", "a_index", index("nick")),
        migrations.AddField("person", "nick", text(blank=True)),
        migrations.AddField("person", "born", EncryptedDateField("user-pii", default=date(1987, 1, 2)), False),
        migrations.AddField("person", "born_index", index("born")),
        alter(text(default="none")),
    )

    assert all(map(fields.is_ciphertext, project.stored("email") + project.stored("nick") + project.stored("born")))
    assert project.people.filter(nick="", born=date(1987, 1, 2)).count() == 2
    assert [project.people.get(email=email).pk for email in ("ann", "none")] == [1, 2]


def test_a_plain_column_converts_only_through_the_phases(project):
    project.start(email=models.CharField(max_length=20, unique=True), born=models.DateField(null=True))
    project.people.create(email="ann", born=date(1987, 1, 2))

    with pytest.raises(EncryptedColumnError, match="hold plaintext"):
        project.migrate(alter(text()))
    with pytest.raises(EncryptedColumnError, match="only text"):
        project.migrate(migrations.AlterField("person", "born", EncryptedDateField("user-pii", null=True)))

    project.migrate(
        migrations.AddField("person", "email_index", index()), alter(text(converting="search-plaintext", unique=True))
    )
    project.people.get(email="ann").save()
    project.migrate(
        migrations.AlterField("person", "email_index", index(unique=True)), alter(text(converting="search-index"))
    )
    project.migrate(alter(text(strict=False)))
    project.people.get(email="ann").save()
    project.migrate(alter(text()))

    assert project.people.get(email="ann").email == "ann"
    with project.connection.cursor() as cursor:
        constraints = project.connection.introspection.get_constraints(cursor, "shop_person").values()
    assert not any("email" in constraint["columns"] for constraint in constraints)


def test_changes_that_would_lose_values_are_rejected(project):
    project.start(email=text())
    project.people.create(email="ann")

    for operation in (
        migrations.RenameField("person", "email", "address"),
        migrations.RenameModel("Person", "Human"),
        migrations.AlterModelTable("person", "humans"),
        migrations.AddConstraint("person", models.UniqueConstraint(fields=["email"], name="one")),
        alter(text(db_column="address")),
        alter(text(unique=True)),
        alter(models.TextField()),
        alter(EncryptedTextField("user-pii")),
        alter(EncryptedTextField("general", bound=True)),
    ):
        with pytest.raises(EncryptedColumnError):
            project.migrate(operation)

    project.migrate(alter(text(column_name="shop_person.email")), migrations.RenameField("person", "email", "address"))
    assert project.people.get().address == "ann"
