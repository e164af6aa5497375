# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_vrrpd_global_optspecs
    string join \n f/use-file= P/vrrp C/check B/no_bfd all l/log-console D/log-detail S/log-facility= g/log-file= flush-log-file G/no-syslog u/umask= X/release-vips V/dont-release-vrrp I/dont-release-ipvs R/dont-respawn n/dont-fork d/dump-conf p/pid= r/vrrp_pid= c/checkers_pid= b/bfd_pid= T/genhash a/address-monitoring x/snmp A/snmp-agent-socket= s/namespace= m/core-dump M/core-dump-pattern= e/all-config i/config-id= t/config-test= check-config cluster deny= allow= explain= simulate format-config alive fenced= config-fd= ignore-sigint v/version h/help signum= list-keywords= message-format=
end

function __fish_vrrpd_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_vrrpd_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_vrrpd_using_subcommand
    set -l cmd (__fish_vrrpd_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c vrrpd -n "__fish_vrrpd_needs_command" -s f -l use-file -d 'Configuration file, may be a pattern [default: /etc/keepalived/keepalived.conf]' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s S -l log-facility -d 'Syslog facility: 0-7, local0-local7, user or daemon [default: daemon]' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s g -l log-file -d 'Log to a file too; that of the VRRP process has `_vrrp` in its name [default: /tmp/keepalived.log]' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s u -l umask -d 'Mask for file creation, a number' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s p -l pid -d 'Pid file of the parent' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s r -l vrrp_pid -d 'Pid file of the VRRP process' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s c -l checkers_pid -d 'Pid file of the checker process' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s b -l bfd_pid -d 'Pid file of the BFD process' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s A -l snmp-agent-socket -d 'Where the SNMP agent listens (AgentX), whatever the file says' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s s -l namespace -d 'Run in a network namespace, whatever the file says' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s M -l core-dump-pattern -d 'Set the kernel\'s core pattern (no effect yet)' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s i -l config-id -d 'Name that @ID lines are matched with [default: the node name up to its first dot]' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s t -l config-test -d 'Check the configuration and this host; reports go to stderr or FILE' -r -F
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l deny -d 'With --check-config: exit with status 5 if a problem with this code is found; `warnings` matches every warning' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l allow -d 'With --check-config: say nothing of warnings of this code' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l explain -d 'Explain what a code of a warning means, with an example and the remedy' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l fenced -d 'Confirm manually that a node has been fenced, like the subcommand `fenced`' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l config-fd -d 'Descriptor of the stripped configuration, internal (no effect)' -r -f
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l signum -d 'Print the number of a signal: STOP, RELOAD, DATA, STATS, STATS_CLEAR or JSON' -r -f -a "STOP\t''
RELOAD\t''
DATA\t''
STATS\t''
STATS_CLEAR\t''
JSON\t''"
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l list-keywords -d 'Print every keyword with its status; FORMAT is json' -r -f -a "json\t''"
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l message-format -d 'How -t and --check-config report: human, short, json, log, sarif, github or gitlab [default: log with -t, else human on a terminal and short elsewhere]' -r -f -a "human\t''
short\t''
json\t''
log\t''"
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s P -l vrrp -d 'Run VRRP only; virtual servers in the file are waived'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s C -l check -d 'Do not run VRRP'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s B -l no_bfd -d 'Do not run BFD'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l all -d 'Run all processes, also without configuration for them; undoes earlier -P -C -B'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s l -l log-console -d 'Log to stderr too (with -n)'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s D -l log-detail -d 'Log in detail; twice for more'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l flush-log-file -d 'Write each line to that file at once, as is done anyway'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s G -l no-syslog -d 'Do not log to syslog'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s X -l release-vips -d 'Remove addresses on every state change, as is done anyway'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s V -l dont-release-vrrp -d 'Keep addresses, routes and rules when stopping, and tell no peer'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s I -l dont-release-ipvs -d 'Keep IPVS configuration when stopping'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s R -l dont-respawn -d 'Stop when a process died instead of restarting it'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s n -l dont-fork -d 'Stay in the foreground'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s d -l dump-conf -d 'Log the configuration after reading it'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s T -l genhash -d 'Print the digest of a page, for `digest`; its own options follow, see -T -h'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s a -l address-monitoring -d 'Log all address changes (no effect yet)'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s x -l snmp -d 'Let managers see everything by SNMP, whatever the file says'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s m -l core-dump -d 'Allow core dumps (no effect yet)'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s e -l all-config -d 'A missing included file is an error'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l check-config -d 'Check each FILE (or that of -f) without looking at this host'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l cluster -d 'With --check-config: judge the files as nodes of one cluster; NAME=FILE names a node, also for its @NAME lines'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l simulate -d 'Try a failover of the nodes with these FILEs before it happens; its own options follow, see --simulate --help'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l format-config -d 'Print each FILE with its lines indented by their blocks; its own options follow, see --format-config --help'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l alive -d 'Exit with 0 if the daemon runs (that of -s, -p and -r), else with 1: for health probes'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -l ignore-sigint -d 'Ignore SIGINT, for debuggers (no effect yet)'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s v -l version -d 'Print the version'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -s h -l help -d 'Print this help'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "status" -d 'Show the state of instances, services and virtual servers'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "why" -d 'Explain the state of an instance or virtual server'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "watch" -d 'Print state changes as they happen'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "wait" -d 'Wait until an instance reaches a state'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "metrics" -d 'Print the Prometheus metrics'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "switchover" -d 'Move the VIPs to another node, or back to this one'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "maintenance" -d 'Take instances out of service on this node, or put them back'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "reload" -d 'Reload the configuration and report the result'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "upgrade" -d 'Switch to the installed binary without a failover'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "announce" -d 'Send gratuitous ARP or neighbour advertisements for the VIPs'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "fenced" -d 'Confirm manually that nodes have been fenced'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "service" -d 'Clean up, restart, unmanage or manage a service'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "server" -d 'Drain a real server or override its weight'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "version" -d 'Print the version'
complete -c vrrpd -n "__fish_vrrpd_needs_command" -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand status" -l expect -d 'With --check: report CRITICAL unless the instance NAME is in STATE. May be repeated' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand status" -l check -d 'Act as a monitoring plugin: print one line and exit with 0 (OK), 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN). Overrides --json'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand status" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand status" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand why" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand why" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand watch" -l json -d 'Print one JSON object on each line'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand watch" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand wait" -l timeout -d 'Give up after this many seconds' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand wait" -l json -d 'Print the final status as JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand wait" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand metrics" -l output -d 'Replace FILE atomically instead of printing, for the textfile collector of node_exporter' -r -F
complete -c vrrpd -n "__fish_vrrpd_using_subcommand metrics" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -l for -d 'Allow the VIPs to return after this time, such as 90s, 30m, 2h or 1d' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -l all -d 'Apply to all instances'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -l back -d 'Bring the VIPs back to this node. With nopreempt, run switchover on the other node instead'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -l release -d 'Release the VIPs immediately, which is faster but leaves a gap. Implied with nopreempt and for the address owner'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -l force -d 'Continue even if a service fails to stop'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand switchover" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l reason -d 'Text to show in `status` and `why`' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l for -d 'Leave maintenance after this time, such as 90s, 30m, 2h or 1d' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l all -d 'Apply to all instances'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l until-boot -d 'Leave maintenance at the next reboot'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l release -d 'Release the VIPs immediately, which is faster but leaves a gap'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l force -d 'Enter maintenance even if no node takes over or a service fails'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand maintenance" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand reload" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand reload" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand upgrade" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand upgrade" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand announce" -l all -d 'Apply to all instances'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand announce" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand announce" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand fenced" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand fenced" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand service" -l for -d 'With unmanage: manage the service again after this time, such as 90s, 30m, 2h or 1d' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand service" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand service" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand server" -l for -d 'Remove the override after this time, such as 90s, 30m, 2h or 1d' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand server" -l reason -d 'Text to show in `status` and `why`' -r -f
complete -c vrrpd -n "__fish_vrrpd_using_subcommand server" -l json -d 'Print JSON'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand server" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand version" -s h -l help -d 'Print help'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "status" -d 'Show the state of instances, services and virtual servers'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "why" -d 'Explain the state of an instance or virtual server'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "watch" -d 'Print state changes as they happen'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "wait" -d 'Wait until an instance reaches a state'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "metrics" -d 'Print the Prometheus metrics'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "switchover" -d 'Move the VIPs to another node, or back to this one'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "maintenance" -d 'Take instances out of service on this node, or put them back'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "reload" -d 'Reload the configuration and report the result'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "upgrade" -d 'Switch to the installed binary without a failover'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "announce" -d 'Send gratuitous ARP or neighbour advertisements for the VIPs'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "fenced" -d 'Confirm manually that nodes have been fenced'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "service" -d 'Clean up, restart, unmanage or manage a service'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "server" -d 'Drain a real server or override its weight'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "version" -d 'Print the version'
complete -c vrrpd -n "__fish_vrrpd_using_subcommand help; and not __fish_seen_subcommand_from status why watch wait metrics switchover maintenance reload upgrade announce fenced service server version help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
