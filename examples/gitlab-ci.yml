# A job for .gitlab-ci.yml that checks the files of two nodes. It builds vrrpd only in its first run.
# Replace URL with the Git URL of vrrpd, COMMIT with the commit that `vrrpd --version` prints on your nodes, and the two
# file names with your own. See docs/guides/ci.md.
vrrpd:
  image: rust:1-bookworm
  variables:
    VRRPD_URL: URL
    VRRPD_REV: COMMIT
  cache:
    key: vrrpd-bookworm-$VRRPD_REV
    paths: [.vrrpd]
    when: always
  script:
    - test -x .vrrpd/bin/vrrpd || cargo install --locked --debug --root .vrrpd --git "$VRRPD_URL" --rev "$VRRPD_REV" vrrpd
    - .vrrpd/bin/vrrpd check --message-format=gitlab --deny failover --cluster lb1/keepalived.conf lb2/keepalived.conf > vrrpd.json
  # This shows the report in the job's log too.
  after_script:
    - cat vrrpd.json
  artifacts:
    when: always
    reports:
      codequality: vrrpd.json
