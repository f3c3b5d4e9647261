"""Django finds one command in each module of this package.

They import SQLAlchemy only when they run, because Django prints a traceback for any error on import.
"""
