"""Makes migrations encrypt the default of a new column, and rejects those that would leave rows unreadable."""

from __future__ import annotations

from typing import Any, Dict, Optional, Tuple

from django.db import migrations
from django.db.backends.base.schema import BaseDatabaseSchemaEditor

from ..column_values import EncryptedColumnError
from . import checks, hooks
from .base import EncryptedField, encrypted_fields
from .hooks import around

Defaults = Dict[Tuple[str, str], Tuple[str, str]]  # the canonical text and its stored form, by table and column


def _defaults(editor: Any) -> Defaults:
    """Returns the defaults that a migration has written to existing rows."""
    return vars(editor).setdefault("_encrypted_defaults", {})  # type: ignore[no-any-return]


@around(BaseDatabaseSchemaEditor, "effective_default")
def _effective_default(original: Any, editor: Any, field: Any) -> Any:
    if not isinstance(field, EncryptedField):
        return original(editor, field)

    # Django asks several times, and a callable default or a new ciphertext would differ each time.
    if field.migration_default is None:
        value = editor._effective_default(field)
        if value is None:
            return None
        text = field.text_of(value)
        field.migration_default = text, field.stored_forms([text])[0]
    return field.migration_default[1]


def _index_defaults(editor: Any, model: Any) -> None:
    """Gives the rows that received a default its blind index, once both columns exist."""
    for field in encrypted_fields(model):
        place = model._meta.db_table, field.column
        if field.migration_default is not None:
            _defaults(editor)[place], field.migration_default = field.migration_default, None
        if field.index_field is None or place not in _defaults(editor):
            continue

        text, stored = _defaults(editor).pop(place)
        table, column, index = map(editor.quote_name, (*place, field.index_field.column))
        statement = f"UPDATE {table} SET {index} = %s WHERE {column} = %s AND {index} IS NULL"
        editor.execute(statement, [field.indexes_of([text])[0], stored])


@around(BaseDatabaseSchemaEditor, "create_model")
def _create_model(original: Any, editor: Any, model: Any) -> Any:
    checks.require_valid(model)
    with hooks.setting(hooks.creating_table, True):
        return original(editor, model)


def _obstacle(old: Any, new: Any) -> Optional[Tuple[str, str]]:
    """Returns why the values that one field wrote are lost to its successor, and the fix."""
    convert = "follow the manual's steps to convert existing rows"
    copy = "add a new field, and copy the values to it"

    if not isinstance(old, EncryptedField):
        was_text = old.get_internal_type() in ("CharField", "TextField", "SlugField")
        if not was_text or new.codec.name != "text":
            return "only text can be encrypted in place", copy
        return ("its rows hold plaintext", convert) if new.strict else None

    if not isinstance(new, EncryptedField):
        return None if old.converting else ("its rows hold ciphertext", convert)

    if (old.context, old.codec, old.associated_data) != (new.context, new.codec, new.associated_data):
        holds_only_plaintext = old.converting and old.codec is new.codec
        return None if holds_only_plaintext else ("its rows have another context, type or associated data", copy)

    if old.column_name != new.column_name and (old.bound or old.migrating or old.index_field):
        fix = f'first add column_name="{old.column_name}" to the field, in a migration of its own'
        return "its binding or blind index depends on its name", fix

    if old.bound != new.bound and not (old.migrating or new.migrating or old.converting):
        return "its rows have the other binding", "deploy migrating=True first"
    return None


def _check_change(editor: Any, old: Any, new: Any) -> None:
    """Rejects a change that would make existing values unreadable, or hide them from searches."""
    if not isinstance(old, EncryptedField) and not isinstance(new, EncryptedField):
        return

    obstacle = _obstacle(old, new)
    if obstacle is None or editor.collect_sql:  # sqlmigrate cannot expect the table to exist
        return

    rows = old.model._base_manager.using(editor.connection.alias)
    if rows.filter(**{f"{old.name}__isnull": False}).exists():
        problem, fix = obstacle
        raise EncryptedColumnError(f"this migration cannot change {old}, because {problem}", hint=fix)


def _by_name(state: Any, app_label: str, *names: str) -> Any:
    """Returns the model that has one of the names in a state."""
    name = next(name for name in names if (app_label, name.lower()) in state.models)
    return state.apps.get_model(app_label, name)


def _migrate(original: Any, operation: Any, app_label: str, editor: Any, before: Any, after: Any) -> None:
    """Runs an operation on a table in either direction."""
    if isinstance(operation, migrations.RenameModel):
        names = [operation.old_name, operation.new_name]
    else:
        names = [getattr(operation, "model_name", None) or operation.name]
    old_model, new_model = _by_name(before, app_label, *names), _by_name(after, app_label, *names)

    is_encrypted = encrypted_fields(old_model) or encrypted_fields(new_model)
    if not is_encrypted or not operation.allow_migrate_model(editor.connection.alias, new_model):
        original(operation, app_label, editor, before, after)
        return

    checks.require_valid(new_model)

    successors = {field.name: field for field in new_model._meta.local_fields}
    renamed = {}
    if isinstance(operation, migrations.RenameField):
        renamed = {operation.old_name: operation.new_name, operation.new_name: operation.old_name}
    for old in old_model._meta.local_fields:
        new = successors.get(renamed.get(old.name, old.name))
        if new is not None:
            _check_change(editor, old, new)

    original(operation, app_label, editor, before, after)
    _index_defaults(editor, new_model)


for _operation in (
    migrations.AddField,
    migrations.AlterField,
    migrations.RenameField,
    migrations.RenameModel,
    migrations.AlterModelTable,
    migrations.AddConstraint,
    migrations.AlterUniqueTogether,
):
    around(_operation, "database_forwards")(_migrate)

# The other operations go backwards by going forwards, or only remove something.
around(migrations.RenameField, "database_backwards")(_migrate)
around(migrations.RemoveField, "database_backwards")(_migrate)
