//! The explanations of the problem codes that the configuration reader reports.

use super::Lint;

/// The explanations of all problem codes, sorted by code.
pub static READING: &[Lint] = &[
    Lint {
        code: "adjusted",
        title: "a setting is changed or ignored",
        why: "Like keepalived, vrrpd changes or ignores the setting and continues, so the running configuration \
              differs from the file. The message names what takes effect. For `vrrpd check`, this is an error only if \
              the node then does not work as intended.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    authentication {\n        auth_type PASS\n        auth_pass longerthan8\n    }\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Set the value that takes effect, or remove the ignored setting.",
    },
    Lint {
        code: "bad-loop",
        title: "a `~SEQ` or `~LST` loop is malformed",
        why: "The line is ignored, and a reload is rejected.",
        example: "~SEQ(last, 1, 5, 0) static_routes { 10.0.$last.0/24 via 10.0.0.1 }",
        remedy: "Give the loop a variable name, a start, an end, and a step that leads from the start to the end.",
    },
    Lint {
        code: "bad-value",
        title: "a keyword has an invalid value",
        why: "The setting is ignored, unless the message names a value that is used instead.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    priority 300\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Use one of the values that the message lists. `vrrpd.conf(5)` has the syntax of every keyword.",
    },
    Lint {
        code: "broken-command",
        title: "a script's command lacks quotes or a shell",
        why: "Arguments outside the quotes are dropped, and no shell interprets `|` or `&&`. A health check then always \
              fails or always passes. Of a notify script, only the first command runs.",
        example: "vrrp_script web { script /usr/bin/pgrep nginx }",
        remedy: "Put the whole command in double quotes. If it needs a shell, write `\"/bin/sh -c '...'\"`.",
    },
    Lint {
        code: "cut-value",
        title: "a comment starts inside a value",
        why: "Outside double quotes, `!` and `#` start a comment even in the middle of a word. The agent or etcd \
              receives only the text before it, so a fence agent may fail to log in when it is needed.",
        example: "vrrp_service db {\n    agent ocf:heartbeat:pgsql\n    params {\n        monitor_password Str0ng!pass\n    }\n}",
        remedy: "Put the value in double quotes: `monitor_password \"Str0ng!pass\"`. If a comment is intended, put a \
              space before it.",
    },
    Lint {
        code: "deprecated",
        title: "a keyword or syntax is deprecated",
        why: "It still works, but a later version of keepalived may reject it.",
        example: "static_routes {\n    10.1.0.0/16 gw 10.0.0.1 dev eth0\n}",
        remedy: "Use the replacement that the message names.",
    },
    Lint {
        code: "doubtful",
        title: "a setting is valid but probably unintended",
        why: "Like keepalived, vrrpd logs a warning and continues.",
        example: "track_group web {\n    group { }\n}\n",
        remedy: "Change the setting if the effect that the message describes is not intended.",
    },
    Lint {
        code: "endless",
        title: "a definition or loop expands without limit",
        why: "A definition that refers to itself, or an oversized loop, would exhaust memory. The line is ignored \
              or the configuration is rejected, as the message states.",
        example: "$A=$A$A\n$A",
        remedy: "Remove the self-reference, or reduce the loop's range.",
    },
    Lint {
        code: "exposed-secret",
        title: "a secret file is accessible to other users",
        why: "Anyone who can read the key or password can impersonate this node and take over the VIP.",
        example: "-rw-r--r-- 1 root root /etc/keepalived/hmac.key",
        remedy: "Run `chmod 600` on the file.",
    },
    Lint {
        code: "include-loop",
        title: "a file includes itself",
        why: "The recursion would never end, so the recursive `include` is ignored.",
        example: "include keepalived.conf                       # in keepalived.conf",
        remedy: "Remove the `include`, or narrow its pattern.",
    },
    Lint {
        code: "include-too-deep",
        title: "includes are nested too deeply",
        why: "The configuration is rejected, because running only a part of it could remove VIPs.",
        example: "include a.conf      # which includes b.conf, which includes c.conf, and so on",
        remedy: "Include all files from the main file.",
    },
    Lint {
        code: "include-unread",
        title: "an included file cannot be read",
        why: "Its content is missing from the configuration. A missing, executable or special file is skipped, \
              unless a strict form such as `includea` or `include_check` requires it. Any other read error rejects \
              the configuration.",
        example: "include /etc/keepalived/secret.conf           # not readable by this user",
        remedy: "Make it a regular, non-executable file that the daemon's user can read, or correct the path.",
    },
    Lint {
        code: "include-without-match",
        title: "an `include` pattern matches no file",
        why: "Either the directory is empty, or its files were not read. For a plain `include` this is a warning, \
              which fails a check only with `--deny include-without-match`. A strict form such as `includew` \
              rejects the configuration.",
        example: "include conf.d/*.conf",
        remedy: "Correct the pattern, or restore the files. To check files that are not installed, use `--root`.",
    },
    Lint {
        code: "line-too-long",
        title: "a line is too long",
        why: "keepalived reads the text after 1,022 bytes as a separate line. vrrpd rejects a configuration with a \
              line of more than 16,384 bytes.",
        example: "virtual_ipaddress { 10.0.0.1 10.0.0.2 ... }   # all on one line",
        remedy: "Split the line.",
    },
    Lint {
        code: "listed-twice",
        title: "a list has a duplicate entry",
        why: "Only the first entry is used.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    virtual_ipaddress {\n        10.0.0.100/24\n        10.0.0.100/24\n    }\n}",
        remedy: "Remove one of the entries.",
    },
    Lint {
        code: "misplaced-keyword",
        title: "a keyword is in the wrong block",
        why: "The keyword is ignored in this block.",
        example: "global_defs {\n    priority 100\n}",
        remedy: "Move it into the block that the message names.",
    },
    Lint {
        code: "missing-brace",
        title: "a block has no opening `{`",
        why: "The lines of the block would be read as part of the enclosing block. A reload is rejected.",
        example: "vrrp_script chk\n    script /bin/true\n}",
        remedy: "Add the `{`.",
    },
    Lint {
        code: "missing-word",
        title: "a keyword lacks an argument",
        why: "Depending on the keyword, the line is ignored or the daemon does not start, as in keepalived.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    priority\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Add the argument that the message names.",
    },
    Lint {
        code: "names-keepalived",
        title: "a script stops or queries keepalived by name",
        why: "Many health checks fail over with `systemctl stop keepalived` or `killall keepalived`. That does not \
              reach a daemon named vrrpd, so the VIP stays on the node whose service is down.",
        example: "vrrp_script chk { script \"/bin/sh -c 'pidof nginx || killall keepalived'\" }",
        remedy: "Install the vrrpd-keepalived package, which runs vrrpd under keepalived's names. Or use vrrpd's name \
              in the script, as in `systemctl stop vrrpd`.",
    },
    Lint {
        code: "nested-too-deep",
        title: "blocks, loops or definitions are nested too deeply",
        why: "The configuration is rejected.",
        example: "{ { { { ... } } } }",
        remedy: "Look for a missing `}`.",
    },
    Lint {
        code: "no-effect-yet",
        title: "a keyword is accepted but not implemented",
        why: "The keyword is ignored. The rest of the configuration takes effect.",
        example: "global_defs { ... }                           # the message names the keyword",
        remedy: "Remove the keyword. `vrrpd --list-keywords json` lists the status of every keyword.",
    },
    Lint {
        code: "no-interface",
        title: "an interface does not exist on this host",
        why: "An instance cannot run without its interface. `vrrpd -t`, a start and a reload check interfaces; \
              `vrrpd check` does not.",
        example: "vrrp_instance web { interface eth9 ... }",
        remedy: "Correct the name; `ip link` lists the interfaces. Set `dynamic_interfaces` in `global_defs` if the \
              interface is created later.",
    },
    Lint {
        code: "no-main-file",
        title: "the configuration file cannot be read",
        why: "The daemon does not start, and a reload is rejected. The configuration must be a regular file of at \
              most 64 MiB, not a pipe or a device.",
        example: "vrrpd -f /etc/keepalived/keepalived.cnf",
        remedy: "Correct the path, or let the daemon's user read the file.",
    },
    Lint {
        code: "no-namespace",
        title: "a network namespace cannot be entered",
        why: "The configured interfaces cannot be checked.",
        example: "net_namespace blue                            # not listed by `ip netns`",
        remedy: "Create the namespace with `ip netns add` before the daemon starts.",
    },
    Lint {
        code: "no-script-security",
        title: "scripts run without `enable_script_security`",
        why: "A user who can modify a script that runs as root can gain root privileges. keepalived prints the \
              same warning.",
        example: "vrrp_script chk { script /usr/local/bin/check.sh }",
        remedy: "Set `script_user` and `enable_script_security` in `global_defs`. Test each script as that user first: \
              commands such as `killall -0` and `systemctl start` need `root`.",
    },
    Lint {
        code: "not-supported-yet",
        title: "a keyword is not supported and cannot be ignored safely",
        why: "Ignoring the keyword would change elections, packets or traffic, so the daemon does not start.",
        example: "global_defs { ... }                           # the message names the keyword",
        remedy: "Remove the keyword. `vrrpd --list-keywords json` lists the status of every keyword.",
    },
    Lint {
        code: "nul-byte",
        title: "a line contains a NUL byte",
        why: "The line is ignored, and a reload is rejected. The file is probably damaged or is not a text file.",
        example: "priority 1\\000                              # as `od -c` shows it",
        remedy: "Retype the line, or restore the file from a backup.",
    },
    Lint {
        code: "odd-character",
        title: "a character is invisible or resembles an ASCII character",
        why: "Word processors and web pages replace spaces, quotes and dashes with similar characters. The message \
              states how the character is interpreted.",
        example: "vrrp_instance web {\n    interface\u{a0}eth0\n    virtual_router_id 51\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Replace it with the ASCII character.",
    },
    Lint {
        code: "odd-character-in-command",
        title: "a script's command has a character that resembles an ASCII character",
        why: "The program receives a no-break space, a dash or a typographic quote as part of an argument. A health check \
              then always fails or always passes.",
        example: "vrrp_script web { script \"/usr/bin/killall \u{2013}0 haproxy\" }     # an en dash",
        remedy: "Type the command again, instead of pasting it.",
    },
    Lint {
        code: "probe",
        title: "a `probe` or `client_probe` line is invalid",
        why: "Without its probe, a check would keep the VIP on a node whose service is down. The daemon therefore \
              does not start, and a reload is rejected. An invalid `client_probe` also rejects a reload, but is ignored \
              at a start.",
        example: "vrrp_script chk {\n    probe tcp 127.0.0.1\n}",
        remedy: "Write `tcp ADDRESS:PORT`, `http://ADDRESS[:PORT]/PATH`, `https://ADDRESS[:PORT]/PATH`, \
              `dns ADDRESS[:PORT] NAME [TYPE]` or `ping ADDRESS... [dev INTERFACE]`. An address is numeric or \
              `localhost`, and an IPv6 address needs brackets before a port and in a URL.",
    },
    Lint {
        code: "redefined",
        title: "two blocks have the same name",
        why: "The first definition is used and the second is ignored.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    virtual_ipaddress { 10.0.0.100/24 }\n}\nvrrp_instance web {\n    interface eth0\n    virtual_router_id 52\n    virtual_ipaddress { 10.0.0.101/24 }\n}",
        remedy: "Rename one of the blocks, and update the references to it.",
    },
    Lint {
        code: "remark",
        title: "a setting may not work as intended",
        why: "The configuration runs and `-t` passes, but the setting has an effect that is easy to overlook.",
        example: "vrrp_script chk {\n    script \"/usr/bin/pgrep nginx > /dev/null\"\n}",
        remedy: "Change the setting if the effect that the message describes is not intended.",
    },
    Lint {
        code: "repeated",
        title: "a keyword or option is set more than once",
        why: "Where this is reported, the first value is used. A second `priority` silently replaces the first.",
        example: "static_ipaddress {\n    10.0.0.1/24 dev eth0 dev eth1\n}",
        remedy: "Remove one of them.",
    },
    Lint {
        code: "script",
        title: "a script cannot be run",
        why: "The script is disabled. A disabled health check never fails, so the VIP stays on a node whose \
              service is down.",
        example: "vrrp_script chk { script /usr/local/bin/chekc.sh }",
        remedy: "Correct the path and make the file executable. With `enable_script_security`, a script that runs as \
              root and its directories must be writable only by root.",
    },
    Lint {
        code: "several-main-files",
        title: "the configuration path matches several files",
        why: "All matching files are read, in alphabetical order.",
        example: "vrrpd -f '/etc/keepalived/*.conf'",
        remedy: "Name one file, and `include` the others from it.",
    },
    Lint {
        code: "substitution",
        title: "a definition cannot be expanded",
        why: "The reference has invalid parameters and is not replaced.",
        example: "router_id ${_RANDOM 9 1}",
        remedy: "Correct the parameters as the message describes.",
    },
    Lint {
        code: "surplus-brace",
        title: "a `}` has no matching `{`",
        why: "An earlier line has an extra `}` or lacks a `{`, so lines may be read as part of the wrong block. A \
              reload is rejected.",
        example: "global_defs {\n}\n}",
        remedy: "Remove the `}`, or add the missing `{`. `vrrpd fmt` keeps the indentation consistent with the \
              braces.",
    },
    Lint {
        code: "surplus-word",
        title: "a keyword has too many arguments",
        why: "The extra arguments have no effect, and some keywords are ignored entirely.",
        example: "vrrp_instance web lb1 {\n    interface eth0\n    virtual_router_id 51\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Remove the extra arguments, or quote a value that contains spaces.",
    },
    Lint {
        code: "sync-group",
        title: "a sync group is invalid",
        why: "Its members may not fail over together.",
        example: "vrrp_sync_group g {\n    group { web }\n}",
        remedy: "List at least two defined instances, and put each instance in at most one sync group.",
    },
    Lint {
        code: "takeover",
        title: "a `vrrp_service`, `vrrp_takeover` or `fence` block is invalid",
        why: "A service could run on two nodes or on none, so the daemon does not start and a reload is rejected.",
        example: "vrrp_takeover web {\n    services { address }\n}",
        remedy: "Correct the error that the message names, then run `vrrpd -t` on the node to check the agents too.",
    },
    Lint {
        code: "tls-file",
        title: "a certificate or key file is unusable",
        why: "`SSL_GET` health checks could not run, and their real servers would keep their state even after a \
              failure. The daemon therefore does not start.",
        example: "SSL { ca /etc/ssl/missing.pem }",
        remedy: "Correct the path, or convert the file to PEM format.",
    },
    Lint {
        code: "too-many-alternatives",
        title: "an `include` pattern expands to too many file names",
        why: "The configuration is rejected.",
        example: "include {a,b,c,d,e,f}{a,b,c,d,e,f}{a,b,c,d,e,f}{a,b,c,d,e,f}{a,b,c,d,e,f}.conf",
        remedy: "Use a `*` wildcard instead of `{a,b}` alternatives.",
    },
    Lint {
        code: "too-many-ids",
        title: "a shared file names too many nodes",
        why: "`vrrpd check` reads a file once for each ID in its conditions, up to a limit. The daemon has no such \
              limit.",
        example: "@lb1 priority 150      # and so on, for hundreds of nodes",
        remedy: "Check each node with `--config-id ID`, or name the nodes of `--cluster` as `ID=FILE`.",
    },
    Lint {
        code: "too-many-lines",
        title: "includes and loops expand to too many lines",
        why: "The configuration is rejected.",
        example: "~SEQ(n, 1, 100000000) ...",
        remedy: "Check the ranges of the loops.",
    },
    Lint {
        code: "too-many-references",
        title: "definitions are expanded too often",
        why: "Definitions that refer to other definitions can grow exponentially. The configuration is rejected.",
        example: "$A=$B$B$B$B      # and $B=$C$C$C$C, and so on",
        remedy: "Use fewer nested definitions.",
    },
    Lint {
        code: "too-much-text",
        title: "includes and definitions expand to too much text",
        why: "The configuration is rejected.",
        example: "include /var/log/*",
        remedy: "Check which files the `include` patterns match.",
    },
    Lint {
        code: "unclosed-block",
        title: "a block has no closing `}`",
        why: "The following lines may be read as part of this block. A reload is rejected.",
        example: "global_defs {\n    router_id lb1",
        remedy: "Add the `}`.",
    },
    Lint {
        code: "unclosed-quote",
        title: "a string has no closing `\"`",
        why: "The argument is ignored, and a reload is rejected.",
        example: "static_ipaddress {\n    10.0.0.1/24 dev eth0 \"label web\n}",
        remedy: "Add the closing `\"`.",
    },
    Lint {
        code: "undefined",
        title: "a name is used before it is defined",
        why: "The reference is ignored, so the script, file or process is not tracked and its failure causes no \
              failover.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    track_script { chk }\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Correct the name, or move its definition above this line.",
    },
    Lint {
        code: "unexpected-brace",
        title: "a `{` follows a keyword that takes no block",
        why: "The content of the block is ignored, and a reload is rejected.",
        example: "global_defs {\n    router_id lb1 {\n        priority 5\n    }\n}",
        remedy: "Remove the braces, or add the missing keyword before them.",
    },
    Lint {
        code: "unknown-keyword",
        title: "a keyword is unknown",
        why: "The line is ignored, together with its block if it has one.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    priorty 100\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Correct the spelling. The message suggests the most similar keyword.",
    },
    Lint {
        code: "unknown-option",
        title: "a keyword has an unknown option",
        why: "The option has no effect, and some keywords are ignored entirely.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_router_id 51\n    virtual_ipaddress { 10.0.0.100/24 labl web }\n}",
        remedy: "Correct the spelling. `vrrpd.conf(5)` lists the options.",
    },
    Lint {
        code: "unknown-user",
        title: "the user or group of a script does not exist",
        why: "The script is disabled, because it must not run as another user. A reload is rejected.",
        example: "global_defs { script_user keepalived }        # no such account",
        remedy: "Create the account, or name an existing one.",
    },
    Lint {
        code: "unrendered-template",
        title: "the file is a template",
        why: "A line with an error has a Jinja, ERB or Go placeholder. `vrrpd check` omits the file's other \
              problems, because most of them result from the placeholders.",
        example: "priority {{ priority }}",
        remedy: "Render the template for each node, and check the results. The file name `-` reads standard input.",
    },
    Lint {
        code: "unusable-instance",
        title: "an instance cannot run",
        why: "As in keepalived, the daemon does not start. A reload is rejected.",
        example: "vrrp_instance web {\n    interface eth0\n    virtual_ipaddress { 10.0.0.100/24 }\n}",
        remedy: "Add or correct the setting that the message names.",
    },
];
