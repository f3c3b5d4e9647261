"""Inspects the tables, assignments and conditions of SQLAlchemy statements."""

from __future__ import annotations

from typing import Any, Dict, Iterator, List

from sqlalchemy.sql import elements, expression, functions, operators

from . import blind_index, sql_guard

Values = Dict[Any, Any]  # Python values or SQL expressions, by column


def is_text(value: Any) -> bool:
    """Whether an SQL expression is textual."""
    return isinstance(value, elements.TextClause) or bool(vars(value).get("is_literal"))


def is_sql(value: Any) -> bool:
    """Whether a value is an SQL expression."""
    return isinstance(value, elements.ClauseElement) or hasattr(value, "__clause_element__")


def parts_of(root: Any) -> Iterator[Any]:
    """Yields each element of a statement once, including those of the subqueries and CTEs that its columns name."""
    seen, pending = {}, [root]
    while pending:
        part = pending.pop()
        if isinstance(part, elements.ClauseElement) and not isinstance(part, expression.TableClause):
            if id(part) not in seen:
                seen[id(part)] = part
                pending += [*part.get_children(), vars(part).get("table")]
                yield part


def nested_writes(statement: Any) -> List[Any]:
    """Returns the INSERT, UPDATE and DELETE statements in the CTEs of a statement."""
    return list(
        {part.element for part in parts_of(statement) if isinstance(part, expression.CTE) and part.element.is_dml}
    )


def is_repeatable(value: Any) -> bool:
    """Whether a value is an SQL expression that can be evaluated in advance without side effects."""
    return isinstance(value, elements.ColumnElement) and not any(
        isinstance(part, functions.FunctionElement) or is_text(part) for part in parts_of(value)
    )


def table_of(statement: Any) -> Any:
    """Returns the table that a statement writes, without its alias."""
    table = blind_index.written_table(statement)
    return (table.element if isinstance(table, expression.Alias) else table)._deannotate()


def assigned_by(statement: Any, parameters: Any) -> List[Values]:
    """Returns what a statement assigns for one parameter set, grouped as by sql_guard.assignments_of."""
    table, mapper = table_of(statement), statement.table._annotations.get("parentmapper")
    groups: List[Values] = []
    for assignments in sql_guard.assignments_of(statement):
        groups.append({})
        for key, value in assignments:
            name = key if isinstance(key, str) else key.key
            if isinstance(value, elements.BindParameter):
                value = parameters.get(value.key, value.effective_value)
            column = table.c.get(name, mapper.columns.get(name) if mapper else None)
            groups[-1][column] = None if isinstance(value, elements.Null) else value
    rows = slice(1, 1 + sum(map(len, statement._multi_values)))  # SQLAlchemy takes the columns from the first row
    groups[rows] = [{c: v for c, v in g.items() if c in groups[1] or getattr(c, "default", None)} for g in groups[rows]]
    groups[0].update({table.c[name]: value for name, value in parameters.items() if name in table.c})
    return groups


def pinned_by(update: Any, parameters: Any) -> Values:
    """Returns the values that the WHERE clause of an UPDATE requires of columns."""
    pending, values = list(update._where_criteria), {}
    # With an alias, the table's columns belong to other rows. Text can contain an OR without parentheses.
    if isinstance(update.table, expression.Alias) or any(is_text(part) for c in pending for part in parts_of(c)):
        return {}
    while pending:
        condition = pending.pop()
        operator = getattr(condition, "operator", None)
        if operator is operators.and_:
            pending += condition.clauses
        elif operator is operators.eq and isinstance(condition.right, elements.BindParameter):
            values[condition.left._deannotate()] = parameters.get(condition.right.key, condition.right.effective_value)
    return values


def conflict_target(upsert: Any) -> List[Any]:
    """Returns the names of the columns on which an ON CONFLICT clause detects a conflict."""
    return [getattr(c, "name", c) for c in getattr(upsert, "inferred_target_elements", None) or ()]
