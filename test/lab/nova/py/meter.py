"""Counts the work of a Python process in a way that the machine's speed does not move, for test/bench.

CPython stamps each dictionary that it creates or changes with the next value of one counter (PEP 509).
Objects, keyword arguments, rows and JSON are all dictionaries, so the counter follows the work of Nova's
services, and reading it does not slow them down. Python 3.14 has no such counter.

A process that imports this module writes the count to LAB_METER/PID ten times a second. So do its forks.
"""
import ctypes
import os
import sys
# These are bound now, before eventlet replaces them with its own.
from _thread import start_new_thread
from os import pwrite
from time import sleep

# ma_version_tag follows the object's header and ma_used (Include/cpython/dictobject.h).
OFFSET = object.__basicsize__ + ctypes.sizeof(ctypes.c_ssize_t)
# The low bits have other uses since 3.12 (DICT_VERSION_INCREMENT in Include/internal/pycore_dict.h).
SHIFT = {11: 0, 12: 8, 13: 12}[sys.version_info.minor]


def count():
    probe = {}
    return ctypes.c_uint64.from_address(id(probe) + OFFSET).value >> SHIFT


def publish(file):
    while True:
        pwrite(file, b'%20d' % count(), 0)
        sleep(0.1)


def start():
    path = os.path.join(os.environ['LAB_METER'], str(os.getpid()))
    os.makedirs(os.path.dirname(path), exist_ok=True)
    start_new_thread(publish, (os.open(path, os.O_WRONLY | os.O_CREAT),))


start()
os.register_at_fork(after_in_child=start)
