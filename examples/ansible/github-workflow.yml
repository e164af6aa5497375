# Copy this file to .github/workflows/ in the repository that has check.sh at its top level.
name: Check the VRRP configuration
on: [push, pull_request]
permissions:
  contents: read
jobs:
  check:
    # The runner needs the packages ansible-core and vrrpd.
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v4
      - run: sh check.sh
