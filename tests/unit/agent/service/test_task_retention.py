"""Old tasks are deleted without delaying a new one."""

from agent.core.caller import Caller, Role
from agent.core.operation import Request
from agent.runtime.tasks import files, runner
from tests.unit.agent.service import samples


def test_a_task_in_its_own_unit_deletes_old_tasks_when_it_has_ended(monkeypatch, tmp_path):
    monkeypatch.setattr(files, "DURABLE", tmp_path / "durable")
    monkeypatch.setattr(files, "VOLATILE", tmp_path / "volatile")
    monkeypatch.setattr(files, "KEPT_PER_OPERATION", 1)
    monkeypatch.setattr(runner, "run", lambda _argv: None)
    started = []
    for _ in range(3):
        started.append(runner.start_task(samples.whoami, Request(), Caller("", Role.ROOT)))
        assert [task.id for task in files.load_tasks()] == started[-2:]
        runner.run_pending_task(started[-1])
        assert [(x.id, x.state) for x in files.load_tasks()] == [(started[-1], "succeeded")]
