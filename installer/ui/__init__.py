"""The console front end. Pages are data, rendered by urwid or as line-by-line prompts."""
