"""The command line of the workstation's `slipway`."""

from agent import __version__

USAGE = f"""usage: slipway COMMAND [--help]

  build [--out FOLDER]    build the installation medium and the netboot files, into out/
  try [--nodes N] ...     install it on emulated computers, and wait until they are ready
  prepare ISO ...         put answers into a medium
  inspect ISO             say what is in one
  serve --site FILE ...   feed netboot files and answers to the computers of a site
  validate FILE           check an answer file
  plan --answer FILE ...  print what an installation would do
  match KIND KEY=GLOB     print the disks or NICs that a filter matches
  schema                  print the JSON Schema of the answer file
  inventory               print what this computer is made of
  kit NAME --nodes ...    make what blank computers need to become one cluster

Slipway {__version__}. `build` and `try` need Debian 12 or 13. They and `serve` ask for root by
themselves.
"""
