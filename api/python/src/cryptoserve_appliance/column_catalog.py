"""Asks the database what a column can really store, which may differ from the application's model."""

from __future__ import annotations

from typing import Any, Optional

import sqlalchemy

from .sql_guard import EncryptedColumnError

_POSTGRESQL_WIDTH = """
    SELECT character_maximum_length FROM information_schema.columns
    WHERE table_name = :table AND column_name = :column AND table_schema = (
        SELECT nspname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
        WHERE pg_class.oid = to_regclass(concat_ws('.', quote_ident(:schema), quote_ident(:relation))))"""
_MYSQL_WIDTH = """
    SELECT character_maximum_length FROM information_schema.columns
    WHERE table_schema = COALESCE(:schema, DATABASE()) AND table_name = :table AND column_name = :column"""
_MYSQL_TRANSACTIONS = """
    SELECT transactions FROM information_schema.tables JOIN information_schema.engines USING (engine)
    WHERE table_schema = COALESCE(:schema, DATABASE()) AND table_name = :table"""
_MYSQL_TRIGGER = """
    SELECT trigger_name FROM information_schema.triggers
    WHERE event_object_schema = COALESCE(:schema, DATABASE()) AND event_object_table = :table
        AND event_manipulation = 'UPDATE' AND action_timing = 'BEFORE'
        AND (action_statement IS NULL OR INSTR(LOWER(action_statement), LOWER(:column)))"""


def is_mysql(dialect: Any) -> bool:
    """Whether a dialect is that of MySQL or MariaDB."""
    return dialect.name in ("mysql", "mariadb")


def table_column(attribute: Any) -> Any:
    """Returns the table column of a column or an ORM attribute."""
    columns = list(getattr(getattr(attribute, "expression", attribute), "base_columns", ()))
    if len(columns) != 1 or not isinstance(getattr(columns[0], "table", None), sqlalchemy.Table):
        raise EncryptedColumnError("the argument is not a column of a table", hint="pass a column such as User.email")
    return columns[0]._deannotate()


def schema_of(connection: Any, table: Any) -> Any:
    """Returns the schema in which a connection finds a table, or None for its default."""
    translation = connection.get_execution_options().get("schema_translate_map") or {}
    return translation.get(table.schema, table.schema)


def _ask(connection: Any, query: str, column: Any) -> Any:
    table = str(column.table.name)
    names = {"schema": schema_of(connection, column.table), "table": table, "relation": table}
    return connection.execute(sqlalchemy.text(query), {**names, "column": str(column.name)}).scalar()


def width(connection: Any, column: Any) -> Optional[int]:
    """Returns how many characters a column holds, or None if that is unlimited or unknown."""
    if is_mysql(connection.dialect):
        found = _ask(connection, _MYSQL_WIDTH, column)
    elif connection.dialect.name == "postgresql":
        found = _ask(connection, _POSTGRESQL_WIDTH, column)
    else:
        return None  # SQLite ignores a declared width
    return None if found is None else int(found)


def rolls_back(connection: Any, column: Any) -> bool:
    """Whether a column's table has transactions. MyISAM and Aria have none."""
    return not is_mysql(connection.dialect) or _ask(connection, _MYSQL_TRANSACTIONS, column) != "NO"


def update_trigger(connection: Any, column: Any) -> Any:
    """Returns the name of a MySQL trigger that may change a column's new values, or None."""
    return _ask(connection, _MYSQL_TRIGGER, column)


def too_narrow(column: Any, has: int, needs: int) -> EncryptedColumnError:
    """Returns the error for a column that would truncate a value."""
    return EncryptedColumnError(
        f"the column {column.table.name}.{column.name} holds {has} characters, but needs {needs}",
        hint="widen it, preferably to TEXT",
    )
