"""Every driver does what the interface promises, or refuses what it declares that it lacks."""

from dataclasses import replace

import pytest

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.wait import wait_until
from agent.guest_model.lxc.query import choose_storage, read_container_volumes
from agent.node import config
from agent.storage.volumes.model import Ability
from agent.storage.volumes.query import read_storages
from tests.kernel import KERNEL
from tests.kernel.contents import MIB, Blocks, Files, measure_usage
from tests.kernel.node import FOR_CONTAINERS, FOR_VMS, add_storage, each_of, list_everything, sh

pytestmark = KERNEL


def is_able(volume, ability, plan):
    """Run the plan, or verify that it is refused."""
    if ability in volume.lacks:
        with pytest.raises(SlipwayError):
            plan()
        return False
    run_plan(plan())
    return True


def check_contract(volume, clone, contents):
    size = contents.SIZE

    def inspect(volume=volume):
        """A container records its disk's size."""
        seen = volume.inspect()
        return replace(seen, size=seen.size or size)

    assert volume.inspect() is None
    run_plan(volume.plan_allocate(size))
    contents.finish(volume)
    contents.check(volume, {})
    contents.write(volume, data := {0: 1, 7: 2})
    with pytest.raises(SlipwayError):
        run_plan(volume.plan_allocate(size))
    contents.check(volume, data)

    has_snapshots = is_able(volume, Ability.SNAPSHOT, lambda: volume.plan_snapshot("one"))
    run_plan(volume.plan_grow(inspect(), size := contents.LARGER))
    assert inspect().size == size
    contents.check(volume, data)
    if has_snapshots:
        contents.write(volume, {0: 3, 3: 4})
        run_plan(volume.plan_snapshot("two"))
        contents.check(volume, {0: 3, 3: 4, 7: 2})
        assert inspect().snapshots == ("one", "two")
        roll_back = lambda: volume.plan_rollback(inspect(), "one")  # noqa: E731
        has_returned = is_able(volume, Ability.OLDER_ROLLBACK, roll_back)
        run_plan(volume.plan_delete_snapshot(inspect(), "two"))
        run_plan(() if has_returned else roll_back())
        contents.check(volume, data)
        run_plan(volume.plan_delete_snapshot(inspect(), "one"))
        assert inspect().snapshots == ()
        # A block volume returns to the snapshot's size. A file system keeps the recorded one.
        if isinstance(contents, Blocks):
            assert inspect().size == contents.SIZE
            run_plan(volume.plan_grow(inspect(), size))

    contents.fill(volume)
    full = None if Ability.TRIM in volume.lacks else measure_usage(volume)
    contents.empty(volume)
    if full is not None:
        wait_until(lambda: measure_usage(volume) < full - 24 * MIB, 90, "free space", pause=1)
    elif isinstance(contents, Blocks):
        # What a discarded block holds is undefined here.
        contents.write(volume, dict.fromkeys(range(16, 48), 0))
    contents.check(volume, data)

    if is_able(clone, Ability.LINK, lambda: clone.plan_link(volume, size)):
        contents.write(clone, {1: 5})
        contents.check(clone, data | {1: 5})
        contents.check(volume, data)
        run_plan(clone.plan_delete(inspect(clone)))
    run_plan(volume.plan_delete(inspect()))
    assert volume.inspect() is clone.inspect() is None


@pytest.mark.parametrize("storage", each_of(FOR_VMS))
def test_a_block_volume(storage):
    add_storage(storage)
    before = list_everything(storage)
    # LVM reserves such names.
    volumes = (read_storages().name_volume(storage, x) for x in ("snapshot-a", "b_tmeta"))
    check_contract(*volumes, Blocks())
    assert not list_everything(storage) ^ before


@pytest.mark.parametrize("storage", each_of(FOR_CONTAINERS))
def test_a_file_system(storage):
    add_storage(storage)
    before = list_everything(storage)
    volumes = read_container_volumes(choose_storage(config.load(), storage))
    check_contract(volumes["one"], volumes["two"], Files())
    assert not list_everything(storage) ^ before


@pytest.mark.matrix
def test_a_lun_holds_data_and_is_managed_only_by_its_server():
    add_storage("iscsi")
    name = sh("virsh -q vol-list iscsi").split()[0]
    lun, contents = read_storages().get_volume("iscsi", name), Blocks()
    contents.write(lun, {0: 1, 7: 2})
    seen = lun.inspect()
    for ability, plan in (
        (Ability.MANAGE, lambda: read_storages().name_volume("iscsi", "new")),
        (Ability.MANAGE, lambda: lun.plan_grow(seen, seen.size + MIB)),
        (Ability.MANAGE, lambda: lun.plan_delete(seen)),
        (Ability.SNAPSHOT, lambda: lun.plan_snapshot("one")),
        (Ability.LINK, lambda: lun.plan_link(lun, seen.size)),
    ):
        assert not is_able(lun, ability, plan)
    contents.check(lun, {0: 1, 7: 2})
