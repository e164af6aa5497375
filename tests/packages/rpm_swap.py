#!/usr/bin/python3
"""Erases a package and installs others in one transaction, as `dnf swap` does. The rpm command cannot do that."""

import argparse
import os
import sys

import rpm

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--root", required=True)
parser.add_argument("--noscripts", action="store_true")
parser.add_argument("erase", help="the name of an installed package")
parser.add_argument("install", nargs="+", help="package files")
arguments = parser.parse_args()


def open_package(event, _amount, _total, path, _data):
    return os.open(path, os.O_RDONLY) if event == rpm.RPMCALLBACK_INST_OPEN_FILE else None


rpm.addMacro("_dbpath", "/var/lib/rpm")
transaction = rpm.TransactionSet(arguments.root)
if arguments.noscripts:
    transaction.setFlags(rpm.RPMTRANS_FLAG_NOSCRIPTS)
for package in arguments.install:
    transaction.addInstall(package, package, "u")
transaction.addErase(arguments.erase)
transaction.order()
sys.exit(transaction.run(open_package, None))
