"""The interactive installation: the draft answer, its state, and the front end protocol."""
