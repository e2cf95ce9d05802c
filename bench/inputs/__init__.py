"""Videos made elsewhere: the files, lists and manifests that people bring."""
