"""Keeps encrypted values out of every position in a query, except those that are known to be safe.

The compiler rejects an encrypted column, a subquery that returns one, and an alias of either. The exceptions are the
lookups in the lookups module, and a whole item of a select list. DISTINCT, GROUP BY and set operations compare such an
item, which is safe only beside its row's primary key: equal values differ in their ciphertexts, but so do their keys.
"""

from __future__ import annotations

from typing import Any, List, Optional, Sequence, Set, Tuple

from django.db.models import ForeignKey, Subquery
from django.db.models.expressions import Col, Ref
from django.db.models.sql.compiler import SQLCompiler
from django.db.models.sql.query import Query

from .hooks import around
from .lookups import EncryptedCol, misplaced, misuse, stored_column

_INDIRECT = (Ref, Query, Subquery)
_unguarded_compile = SQLCompiler.compile


def _field_of(node: Any) -> Any:
    """Returns the encrypted field whose stored values an expression passes on, or None."""
    if isinstance(node, EncryptedCol):
        return node.target
    if isinstance(node, Ref):
        return _field_of(node.source)
    if isinstance(node, Subquery):
        return _field_of(node.query)
    if isinstance(node, Query):
        return next(filter(None, map(_field_of, [*node.select, *node.annotation_select.values()])), None)
    return None


@around(SQLCompiler, "compile")
def _compile(original: Any, compiler: Any, node: Any) -> Any:
    if isinstance(node, _INDIRECT) and (field := _field_of(node)):
        raise misplaced(field)
    return original(compiler, node)


def _has_template(node: Any) -> bool:
    """Whether a subquery is wrapped in SQL of the caller's. Django 5.2 keeps that argument in ``extra``."""
    return isinstance(node, Subquery) and node.extra.get("template", node.template) != Subquery.template


def _compile_selected(compiler: Any, node: Any) -> Any:
    """Compiles a whole item of a select list."""
    if isinstance(node, EncryptedCol):
        return stored_column(node.alias, node.target).as_sql(compiler, compiler.connection)

    field = _field_of(node) if type(node) in (Query, Subquery) else None
    keeps_type = field is not None and node.output_field is field  # otherwise the result would not be decrypted
    if keeps_type and not _has_template(node):
        return _unguarded_compile(compiler, node)
    return compiler.compile(node)


@around(SQLCompiler, "get_select")
def _get_select(original: Any, compiler: Any, *args: Any, **kwargs: Any) -> Any:
    def compile_item(node: Any) -> Any:
        del compiler.compile  # the parts of an item get the guarded method
        try:
            return _compile_selected(compiler, node)
        finally:
            compiler.compile = compile_item

    compiler.compile = compile_item
    try:
        result = original(compiler, *args, **kwargs)
    finally:
        del compiler.compile

    query = compiler.query
    if query.distinct and not query.distinct_fields:
        _require_keys(query, [node for node, _, _ in result[0]], "in distinct() without its model's primary key")
    for name in query.distinct_fields:
        if field := _field_of(query.annotations.get(name)):
            raise misuse(field, "in distinct()")
    return result


def _identifies_row(query: Any, columns: Set[Tuple[str, Any]], alias: str, model: Any) -> bool:
    """Whether columns determine the row of a table: by its primary key, or through a foreign key that is joined."""
    if all((alias, key) in columns for key in model._meta.pk_fields):
        return True

    join = query.alias_map.get(alias)
    relation = getattr(join, "join_field", None)
    if not isinstance(relation, ForeignKey):
        return False
    return (join.parent_alias, relation) in columns or _identifies_row(
        query, columns, join.parent_alias, relation.model
    )


def _require_keys(query: Any, nodes: Sequence[Any], what: str) -> None:
    """Rejects a comparison of rows, unless its other columns determine each encrypted one."""
    columns = {(node.alias, node.target) for node in nodes if isinstance(node, Col)}
    for node in nodes:
        field = _field_of(node)
        if field and not (isinstance(node, Col) and _identifies_row(query, columns, node.alias, field.model)):
            raise misuse(field, what)


@around(SQLCompiler, "collapse_group_by")
def _collapse_group_by(original: Any, compiler: Any, expressions: List[Any], having: Any) -> Any:
    def source_of(node: Any) -> Any:
        return node.source if isinstance(node, Ref) and _field_of(node) else node

    _require_keys(compiler.query, list(map(source_of, expressions)), "in a grouping without its model's primary key")

    kept = map(source_of, original(compiler, expressions, having))
    return [stored_column(node.alias, node.target) if isinstance(node, EncryptedCol) else node for node in kept]


def _layout(compiler: Any) -> List[Tuple[int, Any, Optional[List[int]]]]:
    """Returns the position and field of each encrypted item of a select list, and the positions of its row's key."""
    nodes = [node for node, _, _ in compiler.select]
    positions = {(node.alias, node.target): position for position, node in enumerate(nodes) if isinstance(node, Col)}

    layout = []
    for position, node in enumerate(nodes):
        if field := _field_of(node):
            keys = [(getattr(node, "alias", None), key) for key in field.model._meta.pk_fields]
            has_key = all(key in positions for key in keys)
            layout.append((position, field, [positions[key] for key in keys] if has_key else None))
    return layout


@around(SQLCompiler, "_get_combinator_part_sql")
def _get_combinator_part_sql(original: Any, compiler: Any, part: Any) -> Any:
    try:
        return original(compiler, part)
    finally:  # also for a part without rows, because the first part decides how all rows are read
        if part.select is not None:
            _check_part(compiler, part)


def _check_part(compiler: Any, part: Any) -> None:
    """Requires the parts of a set operation to have the same encrypted fields in the same positions."""
    layout = _layout(part)
    others = [vars(compiler).setdefault("_first_layout", layout)]
    if len(compiler.select) == len(part.select):  # count() and exists() select something else than their parts
        others.append(_layout(compiler))

    for other in others:
        if other != layout:
            raise misuse((layout + other)[0][1], "in a set operation whose parts select different fields")

    compares_rows = not compiler.query.combinator_all
    for _, field, key in layout:
        if compares_rows and key is None:
            raise misuse(field, f"in {compiler.query.combinator}() without its model's primary key")
