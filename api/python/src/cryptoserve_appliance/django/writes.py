"""Encrypts the values of each INSERT and UPDATE together, and makes the statement write their blind indexes too."""

from __future__ import annotations

from typing import Any, Callable, Dict, FrozenSet, Iterator, List, Optional, Sequence, Tuple

from django.db.models import Case, JSONField, Lookup, Model, Value, When
from django.db.models.expressions import Col, ColPairs
from django.db.models.functions import Cast
from django.db.models.sql.compiler import SQLInsertCompiler, SQLUpdateCompiler

from ..column_values import SEARCH_PLAINTEXT, EncryptedColumnError
from . import checks
from .base import EncryptedField, Stored, index_sources, source_of
from .hooks import around
from .lookups import TEXT, EncryptedCol, misuse, stored_column

Assignment = Tuple[Any, Any, Any]  # Django's field, model and value
Texts = List[Optional[str]]
Path = Tuple[int, ...]  # a value's branch in each enclosing Case, where the default is the last


def _reject_lone_index(written: Sequence[Any]) -> None:
    for field in written:
        source = source_of(field)
        if source is not None and source not in written:
            raise EncryptedColumnError(
                f"the blind index {field} cannot be written alone", hint=f"write {source.name}, which also sets it"
            )


def _text_of(field: EncryptedField, value: Any) -> Optional[str]:
    """Returns the canonical text of a Python value, which may be wrapped in a Value."""
    if type(value) is Value:
        declared = value._output_field_or_none
        if value.value is None and isinstance(declared, JSONField) and not isinstance(declared, EncryptedField):
            return field.codec.encode(None)  # JSON's null, as opposed to SQL's
        value = value.value

    if hasattr(value, "resolve_expression"):
        raise EncryptedColumnError(
            f"the encrypted field {field} cannot be set to an SQL expression", hint="compute the value in Python"
        )
    return None if value is None else field.text_of(value)


def _convert(field: EncryptedField, texts: Texts) -> Dict[Any, Iterator[Optional[str]]]:
    """Returns what the field's column and its index column store for each text."""

    def keeping_nulls(convert: Callable[[Sequence[str]], List[str]]) -> Iterator[Optional[str]]:
        results = iter(convert([text for text in texts if text is not None]))
        return (None if text is None else next(results) for text in texts)

    checks.require_valid(field.model)

    columns: Dict[Any, Iterator[Optional[str]]] = {field: keeping_nulls(field.stored_forms)}
    if field.index_field is not None:
        columns[field.index_field] = keeping_nulls(field.indexes_of)
    return columns


def _conflict_target(field: Any) -> Any:
    """Returns the column whose unique constraint an upsert relies on."""
    if not isinstance(field, EncryptedField) or field.converting == SEARCH_PLAINTEXT:
        return field
    if field.index_field is None:
        raise misuse(field, "in unique_fields, because it has no blind index")
    return field.index_field


@around(SQLInsertCompiler, "as_sql")
def _insert(original: Any, compiler: Any) -> Any:
    query = compiler.query
    encrypted = [field for field in query.fields if isinstance(field, EncryptedField)]
    if not encrypted:
        return original(compiler)

    _reject_lone_index(query.update_fields)
    indexes = [field.index_field for field in encrypted if field.index_field and field in query.update_fields]
    query.update_fields = list(dict.fromkeys([*query.update_fields, *indexes]))
    query.unique_fields = [_conflict_target(field) for field in query.unique_fields]

    value_of = compiler.pre_save_val
    columns: Dict[Any, Iterator[Optional[str]]] = {}
    for field in encrypted:
        columns |= _convert(field, [_text_of(field, value_of(field, row)) for row in query.objs])

    def stored_value_of(field: Any, row: Any) -> Any:
        if field not in columns:
            return value_of(field, row)
        text = next(columns[field])
        return Stored(text) if isinstance(field, EncryptedField) and text is not None else text

    compiler.pre_save_val = stored_value_of
    try:
        return original(compiler)
    finally:
        del compiler.pre_save_val


def _is_repeatable(condition: Any) -> bool:
    """Whether a condition is certain to select the same rows for a column and its index, as those of bulk_update do."""
    for leaf in condition.leaves() if hasattr(condition, "leaves") else [condition]:
        on_plain_column = isinstance(leaf, Lookup) and type(leaf.lhs) in (Col, ColPairs)
        if not on_plain_column or not leaf.rhs_is_direct_value():
            return False
    return True


def _is_case(value: Any) -> bool:
    return type(value) is Case and all(type(case) is When and _is_repeatable(case.condition) for case in value.cases)


def _is_own_column(field: EncryptedField, value: Any) -> bool:
    return isinstance(value, EncryptedCol) and value.target == field


def _uncast(field: EncryptedField, value: Any) -> Any:
    """Removes the cast to the field's type that bulk_update adds on PostgreSQL."""
    while type(value) is Cast and value.output_field == field:
        (value,) = value.get_source_expressions()
    return value


def _texts_in(field: EncryptedField, value: Any, path: Path = ()) -> Dict[Path, Optional[str]]:
    """Returns the text of each Python value in an assigned expression, or rejects the expression."""
    value = _uncast(field, value)
    if _is_own_column(field, value):
        return {}
    if not _is_case(value):
        return {path: _text_of(field, value)}

    texts: Dict[Path, Optional[str]] = {}
    for number, result in enumerate([*(case.result for case in value.cases), value.default]):
        texts |= _texts_in(field, result, (*path, number))
    return texts


def _rewrite(field: EncryptedField, column: Any, value: Any, stored: Dict[Path, Optional[str]], path: Path = ()) -> Any:
    """Returns the expression that sets the field's column or its index column, given what replaces each value."""
    value = _uncast(field, value)
    if path in stored:
        return Value(stored[path], TEXT)
    if _is_own_column(field, value):
        return stored_column(value.alias, column)

    rewritten = value.copy()
    rewritten.cases = [case.copy() for case in value.cases]
    for number, case in enumerate(rewritten.cases):
        case.result = _rewrite(field, column, case.result, stored, (*path, number))
    rewritten.default = _rewrite(field, column, value.default, stored, (*path, len(value.cases)))
    rewritten.output_field = TEXT
    return rewritten


def _encrypted_assignments(query: Any) -> Dict[EncryptedField, Any]:
    """Returns the resolved value of each encrypted field that an UPDATE sets."""
    _reject_lone_index([field for field, _, _ in query.values])

    assigned = {field: value for field, _, value in query.values if isinstance(field, EncryptedField)}
    for field, value in assigned.items():
        if hasattr(value, "resolve_expression"):
            assigned[field] = value.resolve_expression(query, allow_joins=False, for_save=True)
    return assigned


@around(SQLUpdateCompiler, "as_sql")
def _update(original: Any, compiler: Any) -> Any:
    query = compiler.query
    for parent in query.get_related_updates():  # these run later, and must not fail after a part is written
        for field, value in _encrypted_assignments(parent).items():
            _texts_in(field, value)

    assigned = _encrypted_assignments(query)
    if not assigned:
        return original(compiler)

    given: List[Assignment] = query.values
    assignments: List[Assignment] = []
    for field, model, value in given:
        if field in assigned:
            texts = _texts_in(field, assigned[field])
            for column, results in _convert(field, list(texts.values())).items():
                stored = dict(zip(texts, results))
                assignments.append((column, model, _rewrite(field, column, assigned[field], stored)))
        elif source_of(field) is None:
            assignments.append((field, model, value))

    query.values = assignments
    try:
        return original(compiler)
    finally:
        query.values = given


@around(Model, "save_base")
def _save(
    original: Any,
    row: Any,
    raw: bool = False,
    force_insert: Any = False,
    force_update: bool = False,
    using: Optional[str] = None,
    update_fields: Any = None,
) -> Any:
    """Leaves out the index of a deferred field, which save() lists as loaded. A receiver may load the field later."""
    if update_fields:
        update_fields = _without_unchanged_indexes(row, frozenset(update_fields))
    return original(row, raw, force_insert, force_update, using, update_fields)


def _without_unchanged_indexes(row: Any, names: FrozenSet[str]) -> Optional[FrozenSet[str]]:
    unchanged = {index.attname for index, source in index_sources(row).items() if source.attname not in vars(row)}
    loaded = {field.attname for field in row._meta.fields if field.attname in vars(row)}
    loaded -= {field.attname for field in row._meta.pk_fields}

    if names == loaded and loaded <= unchanged:  # Django saves the whole row if no field is loaded
        return None
    return (names - unchanged) or names  # the UPDATE rejects an index that the caller listed alone
