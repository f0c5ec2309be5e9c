"""The vendor-data that keeps cloud-init from repeating a user's own files. Pure.

A change of any setting makes the VM a new instance, for which cloud-init would replace the SSH host
keys and run the user's files again. A boot hook prevents both. The user's files can replace any
command in a cloud-config, but not that hook.
"""

from __future__ import annotations

import email
import hashlib
from email.message import Message
from email.mime.multipart import MIMEMultipart
from email.mime.text import MIMEText

MIME_HEADERS = ("content-type:", "mime-version:")
# cloud-init keeps the files of each instance. Those of this VM name its UUID, unlike those of a
# clone's source. The modules that apply Slipway's own settings run again. The runtime configuration
# yields to the user's files, and reaches no image that is made of the disk.
_HOOK = """\
#cloud-boothook
#!/bin/sh
# {uuid} {token}
cd /var/lib/cloud/instances || exit 0
{mark}
for file in $(ls -t -- */user-data.txt); do
  old=${{file%/*}}
  test "$old" != "$INSTANCE_ID" && test -e "$old/sem/config_ssh" || continue
  grep -qsF {uuid} "$old/user-data.txt" "$old/vendor-data.txt" "$old"/boothooks/* || continue
  grep -qs ^ssh_deletekeys: /run/cloud-init/cloud.cfg ||
    printf '\\nssh_deletekeys: false\\n' >>/run/cloud-init/cloud.cfg
  {is_unchanged} || break
  mkdir -p "$INSTANCE_ID/sem"
  for ran in "$old"/sem/config_*; do
    case ${{ran##*/config_}} in
    ssh | users_groups | set_passwords | set_hostname) ;;
    *) touch "$INSTANCE_ID/sem/${{ran##*/}}" ;;
    esac
  done
  break
done
"""


def render_vendor_data(uuid: str, text: str, *, is_own: bool, has_user_data: bool) -> str:
    """Add the hook to the vendor-data `text`, which is the user's file if `is_own`."""
    token = f"file-{hashlib.sha256(text.encode()).hexdigest()}" if is_own else ""
    tests = ['cmp -s "$old/user-data.txt" "$INSTANCE_ID/user-data.txt"'] if has_user_data else []
    tests += [f'grep -qsF {token} "$old"/boothooks/*'] if is_own else []
    # Slipway's own user-data renews the keys unless it finds this file, should it return later.
    mark = f"touch ../host-keys-of-{uuid}" if has_user_data else ""
    hook = _HOOK.format(uuid=uuid, token=token, mark=mark, is_unchanged=" && ".join(tests))
    first = MIMEText(hook, "cloud-boothook")
    first.add_header("Content-Disposition", "attachment", filename="slipway")
    # Every node must write the same bytes.
    boundary = hashlib.sha256(text.encode()).hexdigest()[:40]
    return MIMEMultipart(boundary=boundary, _subparts=[first, _make_part(text)]).as_string()


def _make_part(text: str) -> Message:
    """cloud-init recognizes a plain part by its first line."""
    if text.lstrip().lower().startswith(MIME_HEADERS):
        return email.message_from_string(text.lstrip())
    return MIMEText(text)
