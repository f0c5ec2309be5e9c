"""The urwid widgets for a page's fields. They persist when the page is rebuilt."""

from __future__ import annotations

from collections.abc import Callable

import urwid

from installer.ui.page import (
    Button,
    Effects,
    Field,
    MultiChoice,
    Option,
    PreformattedText,
    ProgressBar,
    SingleChoice,
    TextField,
)

EffectHandler = Callable[[Effects], None]
LABEL_COLUMNS = 24


class PressableLine(urwid.SelectableIcon):  # type: ignore[misc]
    """A line that calls `press` when Enter or the space bar is pressed on it."""

    def __init__(self, text: str, press: Callable[[], None]) -> None:
        super().__init__(text, cursor_position=0)
        self.press = press

    def keypress(self, _size: tuple[int], key: str) -> str | None:
        if key in ("enter", " "):
            self.press()
            return None
        return key


class FieldWidget:
    """The base class of field widgets. It shows a field's error below the field."""

    def __init__(self, apply: EffectHandler) -> None:
        self._apply = apply
        self._problem = urwid.Text("")
        self.widget: urwid.Widget = urwid.Pile([])

    def _set_problem(self, problem: str) -> None:
        self._problem.set_text(("problem", f"  ! {problem}") if problem else "")

    def _frame(self, widgets: list[urwid.Widget], problem: str) -> None:
        """Show these widgets, followed by the error if there is one."""
        self._set_problem(problem)
        shown = [*widgets, self._problem] if problem else widgets
        if not isinstance(self.widget, urwid.Pile):
            raise TypeError("a field has a pile of widgets")
        if [w for w, _options in self.widget.contents] != shown:
            self.widget.contents = [(widget, ("pack", None)) for widget in shown]


class TextWidget(FieldWidget):
    """A text input field."""

    def __init__(self, field: TextField, apply: EffectHandler) -> None:
        super().__init__(apply)
        self._field = field
        self._edit = urwid.Edit("", field.value, mask="*" if field.secret else None)
        urwid.connect_signal(self._edit, "postchange", self._on_edit)
        self._label = urwid.Text("")
        # The brackets show where a field is on terminals without colours.
        self._line = urwid.Columns(
            [
                (LABEL_COLUMNS, self._label),
                (1, urwid.Text("[")),
                urwid.AttrMap(self._edit, "field", "focus"),
                (1, urwid.Text("]")),
            ],
            focus_column=2,
        )
        self._updating = False
        self.update(field, pending=False)

    def update(self, field: TextField, *, pending: bool) -> None:
        """Show the field's value, unless the typed text is equivalent or newer."""
        self._field = field
        self._label.set_text(field.label)
        if not pending and field.normal(self._edit.edit_text) != field.value:
            self._updating = True
            self._edit.set_edit_text(field.value)
            self._edit.set_edit_pos(len(field.value))
            self._updating = False
        self._frame([self._line], field.problem)

    def _on_edit(self, _edit: urwid.Edit, _old: str) -> None:
        if not self._updating:
            self._apply(self._field.change(self._edit.edit_text))


class ChoiceWidget(FieldWidget):
    """Shows the selected option, and opens the option list when pressed."""

    def __init__(
        self, field: SingleChoice, apply: EffectHandler, open_list: Callable[[SingleChoice], None]
    ) -> None:
        super().__init__(apply)
        self._field = field
        self._line = PressableLine("", lambda: open_list(self._field))
        self._framed = urwid.AttrMap(self._line, "field", "focus")
        self.update(field, pending=False)

    def update(self, field: SingleChoice, *, pending: bool) -> None:
        self._field = field
        shown = next((x.label for x in field.options if x.value == field.value), field.value)
        self._line.set_text(f"{_label(field.label)}[ {shown} ]")
        self._frame([self._framed], field.problem)


class MultiChoiceWidget(FieldWidget):
    """A check box for each option."""

    def __init__(self, field: MultiChoice, apply: EffectHandler) -> None:
        super().__init__(apply)
        self._field = field
        self._boxes: dict[str, urwid.CheckBox] = {}
        self._rows: list[urwid.Widget] = []
        self._shown: tuple[Option, ...] = ()
        self.update(field, pending=False)

    def update(self, field: MultiChoice, *, pending: bool) -> None:
        self._field = field
        if field.options != self._shown:
            self._make(field)
        for value, box in self._boxes.items():
            box.set_state(value in field.values, do_callback=False)
        self._frame(self._rows, field.problem)

    def _make(self, field: MultiChoice) -> None:
        self._shown = field.options
        self._rows = [urwid.Text(field.label)]
        self._boxes = {
            option.value: self._boxes.get(option.value) or self._box(option.value)
            for option in field.options
        }
        for option in field.options:
            box = self._boxes[option.value]
            box.set_label(option.label)
            self._rows.append(urwid.Padding(urwid.AttrMap(box, "field", "focus"), left=2))
            if option.note:
                self._rows.append(urwid.Padding(urwid.Text(option.note), left=6))

    def _box(self, value: str) -> urwid.CheckBox:
        box = urwid.CheckBox("")
        urwid.connect_signal(box, "change", self._toggled, user_args=[value])
        return box

    def _toggled(self, value: str, _box: urwid.CheckBox, chosen: bool) -> None:
        others = [x for x in self._field.values if x != value]
        self._apply(self._field.change(tuple([*others, value] if chosen else others)))


class ButtonWidget(FieldWidget):
    """A button that applies its field's effects."""

    def __init__(self, field: Button, apply: EffectHandler) -> None:
        super().__init__(apply)
        self._field = field
        self._line = PressableLine("", lambda: self._apply(self._field.press))
        self._framed = urwid.AttrMap(self._line, "button", "focus")
        self.update(field, pending=False)

    def update(self, field: Button, *, pending: bool) -> None:
        self._field = field
        self._line.set_text(f"< {field.label} >")
        self._frame([self._framed], "")


class SelectableLine(urwid.Text):  # type: ignore[misc]
    """A selectable line of text, which makes a long text scrollable."""

    _selectable = True

    def keypress(self, _size: tuple[int], key: str) -> str:
        return key


class PreformattedTextWidget(FieldWidget):
    """Preformatted lines. Long content scrolls within a part of the screen."""

    def __init__(self, field: PreformattedText, apply: EffectHandler, rows: int) -> None:
        super().__init__(apply)
        self._shown: tuple[str, ...] | None = None
        self._rows = rows
        self.update(field, pending=False)

    def update(self, field: PreformattedText, *, pending: bool) -> None:
        if field.lines == self._shown:
            return
        self._shown = field.lines
        if field.long and len(field.lines) > self._rows:
            lines = [
                urwid.AttrMap(SelectableLine(line or " ", wrap="clip"), "drawing", "focus")
                for line in field.lines
            ]
            walker = urwid.SimpleFocusListWalker(lines)
            self._frame([urwid.BoxAdapter(urwid.ListBox(walker), self._rows)], "")
        else:
            text = urwid.Text("\n".join(field.lines), wrap="clip")
            self._frame([urwid.AttrMap(text, "drawing")], "")


class ProgressBarWidget(FieldWidget):
    """A progress bar with its percentage."""

    def __init__(self, field: ProgressBar, apply: EffectHandler, *, ascii: bool) -> None:
        super().__init__(apply)
        self._text = urwid.Text("", wrap="clip")
        self._full, self._rest = ("#", ".") if ascii else ("█", "░")
        self.update(field, pending=False)

    def update(self, field: ProgressBar, *, pending: bool) -> None:
        width = 68
        full = round(width * field.done)
        bar = self._full * full + self._rest * (width - full)
        self._text.set_text([("bar", bar), f" {int(100 * field.done):3} %"])
        self._frame([self._text], "")


def _label(text: str) -> str:
    return f"{text:{LABEL_COLUMNS}}" if len(text) < LABEL_COLUMNS else f"{text} "


def can_display_field(widget: FieldWidget, field: Field) -> bool:
    """Return whether the widget can display this type of field."""
    kinds = {
        TextField: TextWidget,
        SingleChoice: ChoiceWidget,
        MultiChoice: MultiChoiceWidget,
        Button: ButtonWidget,
        PreformattedText: PreformattedTextWidget,
        ProgressBar: ProgressBarWidget,
    }
    return isinstance(widget, kinds[type(field)])
