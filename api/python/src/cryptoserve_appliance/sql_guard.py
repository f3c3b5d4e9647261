"""Rejects SQLAlchemy statements and schemas that would misuse an encrypted column.

Encryption is randomized and happens in the client. The database therefore cannot compare, sort or deduplicate the
values, and anything it computes itself would be stored as plaintext. A column type sees only part of that, so
``install`` also checks each compiled statement and each constraint. Textual SQL is not checked.
"""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from typing import Any, Callable, Dict, Iterable, Iterator, List, NoReturn, Optional, Set, Tuple

import sqlalchemy
from sqlalchemy import event, exc
from sqlalchemy.engine import Engine
from sqlalchemy.sql import elements, expression, functions, operators, visitors

from .column_values import TEXT
from .column_values import EncryptedColumnError as EncryptedColumnError

_NULL_TESTS = (operators.is_, operators.is_not, operators.is_distinct_from, operators.is_not_distinct_from)
_SAFE_FUNCTIONS = ("count", "coalesce")
_CHECKED = "_encrypted_columns_checked"

SCALARS = (str, int, float, Decimal, date)  # the Python values that a blind index can search for
CHECKS: List[Callable[[Any], None]] = []  # further checks, each called once with every compiled statement


def _reject(use: str) -> NoReturn:
    raise EncryptedColumnError(
        f"an encrypted column cannot be used in {use}, because the database sees only randomized ciphertext",
        hint="use a BlindIndex column for equality and uniqueness, or load the rows and do it in Python",
    )


class Protected(sqlalchemy.TypeDecorator):  # type: ignore[misc]
    """The base of the column types that keep plaintext out of the database."""

    def protection(self) -> Tuple[object, ...]:
        """Returns a value that is equal for two types only if one can be a dialect variant of the other."""
        return (type(self),)


class Encrypted(Protected):
    """The base of the column types that store ciphertext."""

    impl: Any = sqlalchemy.String
    cache_ok = True
    codec = TEXT

    class Comparator(sqlalchemy.TypeDecorator.Comparator, sqlalchemy.String.Comparator):  # type: ignore[misc]
        """Rejects comparisons with Python values as soon as they are written.

        Comparisons with other columns are checked only at execution, because SQLAlchemy makes them internally.
        """

        def operate(self, op: Any, *other: Any, **kwargs: Any) -> Any:
            if any(isinstance(operand, (*SCALARS, bytes, list, tuple, set, dict)) for operand in other):
                _reject("a comparison or expression")
            return super().operate(op, *other, **kwargs)

    comparator_factory = Comparator

    def __init__(self, length: Optional[int] = None) -> None:
        install()
        super().__init__()
        self.impl = sqlalchemy.Text() if length is None else sqlalchemy.String(length)

    def encoding(self) -> Tuple[object, ...]:
        """Returns a value that is equal for two types only if a ciphertext of one is valid in the other."""
        return ()

    def write_jobs(self) -> List[Tuple[Any, ...]]:
        """Returns the batch jobs that each written value needs, or nothing if values are converted one by one."""
        return []


def encrypted_type(element: Any) -> Optional[Encrypted]:
    """Returns the encrypted type of a column or expression, looking through variants and other decorators."""
    kind = getattr(element, "type", None)
    while isinstance(kind, sqlalchemy.TypeDecorator):
        if isinstance(kind, Encrypted):
            return kind
        kind = kind.impl
    return None


def inner_types(kind: Any) -> Iterator[Any]:
    """Yields the types that convert a type's values in any dialect, looking through variants, decorators and arrays."""
    is_variant = isinstance(kind, getattr(sqlalchemy.types, "Variant", ()))  # version 1.4
    variants = kind.mapping if is_variant else vars(kind).get("_variant_mapping", {})
    for variant in variants.values():
        yield from inner_types(variant)

    if isinstance(kind, sqlalchemy.ARRAY):
        yield from inner_types(kind.item_type)
    elif isinstance(kind, sqlalchemy.TypeDecorator) and not isinstance(kind, Protected):
        yield from inner_types(kind.impl)
    else:
        yield kind


def _protections(kind: Any) -> Set[Optional[Tuple[object, ...]]]:
    return {inner.protection() if isinstance(inner, Protected) else None for inner in inner_types(kind)}


def _check_variants(kind: Any, subject: str) -> None:
    """Rejects a type whose protection depends on the dialect. A variant replaces the whole type."""
    if len(_protections(kind)) > 1:
        raise EncryptedColumnError(
            f"{subject} has a dialect variant that would bypass or change its encryption or blind index",
            hint="remove with_variant, and choose the database type with length or in a migration",
        )


def _check_parameter_type(kind: Any, dialect: Any) -> None:
    _check_variants(kind, "the type of a parameter")

    is_protected = None not in _protections(kind)
    if is_protected and None in _protections(kind.dialect_impl(dialect)):
        raise EncryptedColumnError(
            f"{type(kind).__name__} replaces its encrypted type in {dialect.name}, so it would store plaintext",
            hint="remove load_dialect_impl, or override it in a subclass of the encrypted type",
        )


def _operands(element: Any) -> Iterator[Any]:
    """Yields the expressions in a list, tuple, label, subquery or sort key."""
    if element is None or hasattr(type(element), "searches_index"):
        return
    if isinstance(element, (list, tuple)):
        for item in element:
            yield from _operands(item)
    elif isinstance(element, elements.ClauseList):
        yield from _operands(element.clauses)
    elif isinstance(element, expression.SelectBase):
        yield from _operands(list(element.selected_columns))
    elif isinstance(element, (elements.Grouping, elements.Label, elements._label_reference, expression.ScalarSelect)):
        yield from _operands(element.element)
    else:
        yield element


def _forbid(use: str, *operands: Any) -> None:
    if any(encrypted_type(operand) for operand in _operands(operands)):
        _reject(use)


def _forbid_without_key(use: str, columns: Iterable[Any]) -> None:
    """Rejects DISTINCT or grouping on an encrypted column unless the table's primary key is included."""
    operands = list(_operands(list(columns)))
    keyed = {c.table for c in operands if getattr(c, "primary_key", False)}
    _forbid(use, [c for c in operands if getattr(c, "table", None) not in keyed])


def _resolve(select: Any, clauses: Any) -> List[Any]:
    """Replaces column names, as in ``order_by("email")``, by the columns."""
    resolved = []
    for clause in _operands(clauses):
        named = clause.element if isinstance(clause, elements.UnaryExpression) else clause
        if isinstance(named, elements._textual_label_reference):
            tables = select.get_final_froms() if isinstance(select, expression.Select) else []
            columns = [*select.selected_columns, *(column for table in tables for column in table.columns)]
            clause = next((c for c in columns if getattr(c, "name", None) == named.element), None)
        resolved.append(clause)
    return resolved


def _forbid_as_plain(result: Any, *sources: Any) -> None:
    """Rejects a result column that would return the ciphertext of its sources, or their values as another type."""
    target = encrypted_type(result)
    if target is None:
        _forbid("a result that is read as plaintext", *sources)
        return

    kinds = [encrypted_type(source) for source in _operands(sources) if not isinstance(source, elements.Null)]
    if any(kind and kind.codec is not target.codec for kind in kinds):
        _reject("a result that is read as another type")
    if None in kinds and target.codec is not TEXT:  # only a text column can be declared to read plaintext
        raise EncryptedColumnError(
            f"an unencrypted value cannot be in a result that is read as {type(target).__name__}",
            hint="encrypt it with literal(value, column.type), or replace None in Python",
        )


def _conditions(element: Any) -> Iterator[Any]:
    """Yields the expressions whose truth a statement or a clause tests."""
    members = getattr(element, "__dict__", {})  # a column would pass other attribute names to its comparator
    for name in ("_where_criteria", "_having_criteria", "onclause", "criterion"):  # the last is that of FILTER
        yield members.get(name)
    for name in ("_setup_joins", "_legacy_setup_joins"):  # the latter in version 1.4
        yield [onclause for _, onclause, *_ in members.get(name, ())]

    if isinstance(element, elements.Case):
        yield [condition for condition, _ in element.whens]
    elif isinstance(element, expression.Insert):
        yield [getattr(clause, "update_whereclause", None) for clause in upserts_of(element)]


def _check_select(select: Any) -> None:
    _forbid("ORDER BY", _resolve(select, select._order_by_clauses))
    _forbid_without_key("GROUP BY", _resolve(select, select._group_by_clauses))
    if isinstance(select, expression.CompoundSelect):
        for first, *others in zip(*(part.selected_columns for part in select.selects)):
            _forbid_as_plain(first, others)
        if select.keyword.name not in ("UNION ALL", "UNION_ALL"):  # as spelled in versions 1.4 and 2
            for part in select.selects:
                _forbid_without_key("UNION, INTERSECT or EXCEPT", part.selected_columns)
    elif select._distinct:
        _forbid_without_key("DISTINCT", _resolve(select, select._distinct_on) or select.selected_columns)


def check_value(column: Any, value: Any) -> None:
    """Accepts only values that the column's type encrypts, and copies of ciphertext that it can decrypt."""
    if column is not None:
        _check_variants(column.type, f"the column {column.name}")

    target = encrypted_type(column)
    if target is None:
        return
    for part in _operands(value.__clause_element__() if hasattr(value, "__clause_element__") else value):
        if not isinstance(part, elements.ClauseElement) or isinstance(part, elements.Null):
            continue
        if isinstance(part, elements.BindParameter) and isinstance(part.type, sqlalchemy.types.NullType):
            if part is value:  # only a direct parameter takes the type of the column
                continue
        source = encrypted_type(part)
        is_copy = source is not None and (source.encoding(), source.codec) == (target.encoding(), target.codec)
        if isinstance(part, functions.coalesce):
            check_value(column, part.clauses)
        elif isinstance(part, (elements.Case, elements.Cast)) or not is_copy:
            raise EncryptedColumnError(
                f"the encrypted column {column.name} cannot be set to an SQL expression, which would not be encrypted",
                hint="pass a Python value",
            )


def upserts_of(statement: Any) -> List[Any]:
    """Returns the ON CONFLICT or ON DUPLICATE KEY clauses of a statement."""
    clause = statement._post_values_clause
    return [] if clause is None else list(getattr(clause, "clauses", [clause]))


def assignments_of(statement: Any) -> List[List[Tuple[Any, Any]]]:
    """Returns the (column or key, value) pairs of an INSERT or UPDATE: its own, then those of each row and upsert."""
    own = [*(statement._values or {}).items(), *(getattr(statement, "_ordered_values", None) or ())]
    if statement._select_names:
        own += zip(statement._select_names, statement.select.selected_columns)
    groups = [own]
    for rows in statement._multi_values:
        groups += [list(row.items() if isinstance(row, dict) else zip(statement.table.columns, row)) for row in rows]
    return groups + [list(upsert_values(clause).items()) for clause in upserts_of(statement)]


def upsert_values(clause: Any) -> Dict[Any, Any]:
    """Returns the assignments of an ON CONFLICT or ON DUPLICATE KEY clause."""
    return dict(getattr(clause, "update_values_to_set", None) or getattr(clause, "update", {}))


def _target(table: Any, key: Any) -> Any:
    """Returns the column that the key of an assignment denotes, or None."""
    if isinstance(key, str):
        return table.columns.get(key)
    return key if getattr(key, "table", None) is not None else table.columns.get(key.key)  # as in column("email")


def check_upsert_key(table: Any, key: Any) -> None:
    """Rejects a key that names an encrypted column in SQL only, because SQLAlchemy would send its value unconverted."""
    if key in table.columns if isinstance(key, str) else table.columns.contains_column(key):
        return
    name = key if isinstance(key, str) else getattr(key, "name", "")
    for column in table.columns:
        if encrypted_type(column) and column.name.lower() == name.lower():
            raise EncryptedColumnError(
                f"the upsert would not encrypt the column {column.name}, because it does not use the column's key",
                hint=f"use {column.key!r} or the table's column as the key",
            )


def _check_write(statement: Any) -> None:
    for clause in upserts_of(statement):
        for key in upsert_values(clause):
            check_upsert_key(statement.table, key)
        if getattr(clause, "update_whereclause", None) is not None:  # version 1.4 does not visit it
            _check_tree(clause.update_whereclause)
    for assignments in assignments_of(statement):
        for key, value in assignments:
            check_value(_target(statement.table, key), value)


def _check_element(element: Any) -> None:
    if isinstance(element, elements.BinaryExpression):
        if element.operator not in _NULL_TESTS or not isinstance(element.right, elements.Null):
            _forbid("a comparison or expression", element.left, element.right)
    elif isinstance(element, elements.UnaryExpression):
        if element.operator is not operators.exists:
            _forbid("ordering, DISTINCT or negation", element.element)
    elif isinstance(element, functions.FunctionElement):
        if getattr(element, "name", "").lower() not in _SAFE_FUNCTIONS:
            _forbid("an SQL function", element.clauses)
        elif element.name.lower() == "coalesce":
            _forbid_as_plain(element, element.clauses)
    elif isinstance(element, elements.Cast):
        _forbid("CAST", element.clause)
    elif isinstance(element, elements.Extract):
        _forbid("EXTRACT", element.expr)
    elif isinstance(element, elements.Case):
        _forbid("a comparison", element.value)
        _forbid_as_plain(element, [result for _, result in element.whens], element.else_)
    elif isinstance(element, (elements.Over, elements.WithinGroup)):
        _forbid("a window", element.order_by, getattr(element, "partition_by", None))
    elif isinstance(element, (expression.Select, expression.CompoundSelect)):
        _check_select(element)
    elif isinstance(element, (expression.Insert, expression.Update)):
        _check_write(element)
    elif hasattr(element, "operator") and hasattr(element, "clauses") and element.operator is not operators.comma_op:
        _forbid("an expression", element.clauses)  # AND, OR and, in version 2, concatenation


def _check_tree(root: Any) -> None:
    for element in visitors.iterate(root):
        _check_element(element)
        _forbid("a condition", *_conditions(element))


def is_batch_copy(table: Any) -> bool:
    """Whether Alembic's batch mode created a table. Like ALTER TABLE, it keeps the stored values and constraints."""
    # Alembic changes the name, but not the full name, while it creates the indexes.
    return "_alembic_tmp_" in getattr(table, "fullname", "")


def check(compiled: Any) -> None:
    """Rejects a compiled statement that misuses an encrypted column."""
    state = getattr(compiled, "compile_state", None)
    if state is None or getattr(compiled, _CHECKED, False):  # compiled statements are cached
        return
    if isinstance(state.statement, expression.Insert) and is_batch_copy(state.statement.table):
        return
    _check_tree(state.statement)  # the Core statement that the ORM produced
    for parameter in compiled.bind_names:
        _check_parameter_type(parameter.type, compiled.dialect)
    for further in CHECKS:
        further(compiled)
    setattr(compiled, _CHECKED, True)


def _before_execute(_conn: Any, _cursor: Any, _sql: str, _parameters: Any, context: Any, _many: bool) -> None:
    check(getattr(context, "compiled", None))


def _hide_parameters(context: Any) -> Optional[Exception]:
    """Hides the parameters of an error raised during parameter processing, because they are still plaintext.

    It returns an EncryptedColumnError, which SQLAlchemy then raises in place of its StatementError.
    """
    error = context.sqlalchemy_exception
    if context.execution_context is None and isinstance(error, exc.StatementError):
        error.params, error.hide_parameters = None, True

    original = context.original_exception
    return original if isinstance(original, EncryptedColumnError) else None


def _check_column(column: Any, table: Any) -> None:
    _check_variants(column.type, f"the column {column.name}")
    if not encrypted_type(column) or is_batch_copy(table):
        return
    if column.primary_key:
        _reject("a primary key")
    for default in (column.default, column.onupdate):
        if getattr(default, "is_clause_element", False):
            check_value(column, default.arg)
    if isinstance(column.server_default, sqlalchemy.DefaultClause):
        value = column.server_default.arg
        check_value(column, sqlalchemy.literal(value) if isinstance(value, str) else value)


def _check_constraint(constraint: Any, table: Any) -> None:
    if is_batch_copy(table):
        return
    if not isinstance(constraint, sqlalchemy.Index) or constraint.unique:
        _forbid("a unique, primary key or foreign key constraint", list(constraint.columns))


def install() -> None:
    """Enables the checks for all engines and tables. It is idempotent."""
    if event.contains(Engine, "before_cursor_execute", _before_execute):
        return
    event.listen(Engine, "before_cursor_execute", _before_execute)
    event.listen(Engine, "handle_error", _hide_parameters, retval=True)
    event.listen(sqlalchemy.Column, "after_parent_attach", _check_column)
    for kind in ("UniqueConstraint", "PrimaryKeyConstraint", "ForeignKeyConstraint", "Index"):
        event.listen(getattr(sqlalchemy, kind), "after_parent_attach", _check_constraint)
