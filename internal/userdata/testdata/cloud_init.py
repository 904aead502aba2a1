"""Asks cloud-init's own code about cloud-configs. It runs no command and writes no file."""

import json
import logging
import sys

import jsonschema
from cloudinit import util
from cloudinit.config import cc_write_files, schema
from cloudinit.distros import ug_util

logging.disable()
SCHEMA = schema.get_schema()
DEFINITIONS = SCHEMA["$defs"]
VALIDATORS = {
    key: jsonschema.Draft4Validator({"$defs": DEFINITIONS, "allOf": [rule]})
    for module in SCHEMA["allOf"]
    for key, rule in DEFINITIONS[module["$ref"].split("/")[-1]].get("properties", {}).items()
}


def keys(_):
    return sorted(VALIDATORS)


def verdict(text):
    try:
        config = util.load_yaml("#cloud-config\n" + text)
        if config is None:
            return {"Error": "not loaded"}
        for key in ("bootcmd", "runcmd"):
            util.shellify(config.get(key) or [])
        ug_util._normalize_groups(config.get("groups") or [])
        for file in config.get("write_files") or []:
            if not file["path"]:
                return {"Error": "no path"}
            encodings = cc_write_files.canonicalize_extraction(file.get("encoding"))
            cc_write_files.extract_contents(file.get("content", ""), encodings)
    except Exception as error:
        return {"Error": repr(error)}
    hostname = config.get("hostname")
    return {
        "Valid": all(key in VALIDATORS and VALIDATORS[key].is_valid(value) for key, value in config.items()),
        "Text": hostname if isinstance(hostname, str) else None,
    }


def judge(texts):
    return [verdict(text) for text in texts]


print(json.dumps({"keys": keys, "judge": judge}[sys.argv[1]](json.load(sys.stdin))))
