// Declares every finding. docs/reference/findings.md is generated from this table, and
// scripts/manual/findings.test.ts checks it against the troubleshooting page, the alert rules and
// the tests that follow each piece of advice. See docs/dev/status.md#the-table-of-findings.

/**
 * - `error`: messages are refused, stuck or lost.
 * - `warning`: a part has failed, and the cluster copes for now.
 * - `notice`: a change in progress, or a state that may be intended.
 * - `done`: a problem has been resolved.
 */
export type Level = 'error' | 'warning' | 'notice' | 'done'

export interface Declaration {
  /** The levels that it can have. The first applies unless the code that finds it gives another. */
  readonly levels: readonly Level[]
  /** The anchor of its section on the troubleshooting page. */
  readonly entry: string
  /** The rules in contrib/prometheus that report it. */
  readonly alerts?: readonly string[]
  /** The next step for each cause that can be observed. `{name}` stands for a fact. */
  readonly advice: Readonly<Record<string, string>>
}

/** Advice that can replace that of any finding. */
export const COMMON_ADVICE = {
  network: 'Repair {part} first.',
  more: 'Resolve the others first.',
} as const

/** For a cause that was not observed, or that needs nothing. */
const NONE = { none: '' } as const

/**
 * The goal is given as free space, and not as an amount to remove. On a volume that root has
 * filled, what is removed first refills the blocks that only root may use.
 */
const MAKE_ROOM = 'enlarge the disk, or remove other files until "df" shows {room} available'
const RAISE_LIMIT = 'give NATS more room: raise max_file_store, or enlarge its disks'
const LARGEST = 'Topic {topic} takes the most space ({size})'
const BACKLOG =
  `${LARGEST}, with {count} unfinished in {where}. Let consumers catch up, or delete a channel that nobody needs` as const
const LETTERS =
  `${LARGEST}, with {count} as dead letters. Fix their handler and run "tsq dead return"` as const
const KEPT =
  `${LARGEST}, and keeps finished messages for its {setting}. Shorten that with "tsq topic set {topic} {setting}=<duration>"` as const
const RECORDS =
  `${LARGEST}, with the records and results of finished jobs. Keep fewer with "tsq topic set <queue> keep_finished=<duration>". Records outlast that for a parent that waits for its children or is dead, which "tsq list" shows with --state=delayed or --state=dead` as const

export const DISK_SPACE_ADVICE = {
  backlog: `${BACKLOG}. Otherwise ${MAKE_ROOM}.`,
  dead_letters: `${LETTERS}. Otherwise ${MAKE_ROOM}.`,
  kept: `${KEPT}. Otherwise ${MAKE_ROOM}.`,
  records: `${RECORDS}. Otherwise ${MAKE_ROOM}.`,
  nsq_files: `NSQ's old queue files take {size}. If you will not return to NSQ, run "tsq import --remove-old-files <data-path>" on that machine. Otherwise ${MAKE_ROOM}.`,
  room: `To make room, ${MAKE_ROOM}.`,
} as const

export const NATS_SPACE_ADVICE = {
  backlog: `${BACKLOG}. Otherwise ${RAISE_LIMIT}.`,
  dead_letters: `${LETTERS}. Otherwise ${RAISE_LIMIT}.`,
  kept: `${KEPT}. Otherwise ${RAISE_LIMIT}.`,
  records: `${RECORDS}. Otherwise ${RAISE_LIMIT}.`,
  room: `To accept more messages, ${RAISE_LIMIT}.`,
} as const

export const DISK_ADVICE = {
  ...DISK_SPACE_ADVICE,
  inodes:
    'The volume has no free inodes ("df -i"). Remove files of other programs, or enlarge it; nsqd then recovers by itself.',
  thin_pool:
    'The volume refuses writes although it had {free} free. If "df" still shows that, enlarge the thin pool or the storage below it; nsqd then recovers by itself.',
  owner:
    "Correct the owner and permissions of the data path's files and folders, for nsqd's user; nsqd then recovers by itself.",
  policy:
    "Correct the owner and permissions of the data path's files and folders, and check for an immutable flag or a security policy; nsqd then recovers by itself.",
  descriptors:
    'nsqd has no free file descriptors. Close connections, or raise its limit (ulimit -n); nsqd then recovers by itself.',
  system_descriptors:
    'The machine has no free file descriptors. Raise fs.file-max, or stop what uses them; nsqd then recovers by itself.',
  quota:
    "Raise the disk quota of nsqd's user, for blocks or inodes, or let consumers catch up; nsqd then recovers by itself.",
  missing:
    'Check that the volume is mounted, and that nothing has removed its folders; nsqd then recovers by itself.',
  device:
    'Check the kernel log, and repair the disk. If the file system has shut down, as XFS does after an error, stop nsqd, unmount the volume, mount it again and start nsqd. Otherwise nsqd recovers by itself.',
  moved:
    'Do not restart nsqd yet: it would not find its messages. If its volume was detached, mount it again. If a volume was mounted over its data, unmount that one. nsqd then recovers by itself. Drain it before you change volumes; that moves no schedules, settings or history.',
  read_only:
    'The volume is read-only. Check the kernel log for the reason. After a file system error, stop nsqd, unmount the volume, repair it (fsck) and mount it again. Otherwise mount it for writing; nsqd then recovers by itself.',
  ...NONE,
} as const

const USE_TLS = 'That node requires TLS. Turn it on in the client.'
const RESOLVE_NATS = 'If it continues, resolve the findings about NATS and leaders.'
const CHECK_HANDLERS =
  'Check their handlers, or raise their message timeout (max_run_time, if they renew it). Restart one that hangs.'
const BACKOFF =
  'The consumers back off after requeuing messages, so check first why their handlers fail'
const ROOM_FOR_DEAD_LETTERS =
  'The disk is full, and failed messages wait for room for their dead letters. Enlarge it, or start a working consumer and run "tsq dead return {topic} {channel}".'
const CERTIFICATE_ADVICE = {
  nsqd: 'Replace the file. nsqd reloads it by itself, or logs why it cannot.',
  nats: 'Replace it, and run "nats-server --signal reload".',
} as const

const CONNECTING = 'clients-cannot-connect'
const PUBLISHING = 'publishes-fail'
const DISK_FULL = 'the-disk-is-full'
const NATS_DOWN = 'nats-is-unavailable'
const ONE_MACHINE = 'one-machine-is-slow-or-cut-off'
const DELIVERING = 'messages-are-not-delivered'
const ORDER = 'messages-arrive-twice-or-out-of-order'
const THROUGHPUT = 'throughput-is-low'
const READING = 'read-errors'
const AT_RISK = 'messages-are-at-risk'
const NATS_LOSS = 'nats-has-lost-data'
const DIFFERENCES = 'nodes-differ'
const OTHER = 'other-findings'

/** In the advice, `{target}` is `T` or `T C`, and `{kind}` is `topic` or `channel` to match. */
export const FINDINGS = {
  // ---- Reaching the cluster ----

  NO_CLUSTER: {
    levels: ['error'],
    entry: CONNECTING,
    advice: {
      absent:
        'Use --lookupd-http-address or --nsqd-http-address, or start a cluster with "tsq up".',
    },
  },
  NO_NODES: {
    levels: ['error'],
    entry: CONNECTING,
    advice: { start: 'Start one, and check its --lookupd-tcp-address.' },
  },
  UNREACHABLE: {
    levels: ['error'],
    entry: CONNECTING,
    alerts: ['NsqdDown'],
    advice: {
      closed: 'Check that it is running, and that {node} can be reached from here.',
      silent:
        'It accepts connections, but does not answer. Check for {disk}a stopped or overloaded process, or no free file descriptors.',
      certificate:
        'It is running, but its certificate is not accepted here. Renew a certificate that has expired or lacks this name, check the clocks, or give its authority with --nsqd-tls-root-ca-file.',
      elsewhere:
        'It answered {witnesses} in the last test. Unless it has just stopped, check the way to it from here.',
    },
  },
  UNAUTHORIZED: {
    levels: ['error', 'notice'],
    entry: CONNECTING,
    advice: { secret: 'Give a secret that may read statistics, with --nsqd-secret-file.' },
  },
  NOT_REGISTERED: {
    levels: ['notice'],
    entry: CONNECTING,
    advice: {
      register:
        "Check that node's log, and that its --lookupd-tcp-address has nsqlookupd's TCP port.",
      topic:
        'Restart {node}, which registers it again. If you meant to delete it: tsq topic delete {topic}',
    },
  },
  ADDRESS_SHARED: {
    levels: ['notice'],
    entry: CONNECTING,
    advice: {
      broadcast:
        'Give each its own --broadcast-address. If that machine has just crashed, its former entry expires by itself.',
    },
  },
  NOT_ASKED: { levels: ['notice'], entry: OTHER, advice: { ask: 'Add --whole-cluster.' } },
  NOT_CHECKED: {
    levels: ['notice'],
    entry: OTHER,
    advice: {
      free_space: 'Check it there with df.',
      upgrade: "Replace it with tsq's nsqd to have them checked.",
      monitor:
        'Check that each server is running, and that its monitoring port is in --replicate-monitor of some nsqd.',
      connections: "Raise NATS's limit on connections.",
      ...NONE,
    },
  },
  PROCESS_UNHEALTHY: {
    levels: ['error'],
    entry: OTHER,
    advice: {
      restart:
        'See the output of "tsq up". It restarts a process that crashes; after one was stopped or drained, run "tsq down" and "tsq up".',
    },
  },
  TOPIC_WITHOUT_NODE: {
    levels: ['notice'],
    entry: DELIVERING,
    advice: {
      start:
        'Start that node. If it is gone for good, or the topic was deleted only on the nodes, "tsq topic delete" removes the name.',
    },
  },

  // ---- Nodes ----

  DISK_FAILING: {
    levels: ['error'],
    entry: DISK_FULL,
    alerts: ['NsqdCannotWrite'],
    advice: DISK_ADVICE,
  },
  DISK_ALMOST_FULL: {
    levels: ['notice', 'warning'],
    entry: DISK_FULL,
    alerts: ['NsqdDiskAlmostFull'],
    advice: DISK_SPACE_ADVICE,
  },
  DISK_FILLING: {
    levels: ['notice'],
    entry: DISK_FULL,
    alerts: ['NsqdDiskFillsUp'],
    advice: DISK_SPACE_ADVICE,
  },
  DELETED_EARLY: {
    levels: ['notice', 'warning'],
    entry: DISK_FULL,
    advice: {
      history: 'Enlarge the disk, or set max_depth on the topic that filled it.',
      ids: 'Enlarge the disk, or set max_depth on the topic that filled it. If possible, do not restart nsqd until dedupe_for has passed.',
    },
  },
  STATE_UNSAVED: {
    levels: ['error'],
    entry: 'the-disk-refuses-writes',
    alerts: ['NsqdStateUnsaved'],
    advice: DISK_ADVICE,
  },
  SEGMENT_UNREADABLE: {
    levels: ['error'],
    entry: READING,
    alerts: ['NsqdCannotRead'],
    advice: {
      repair:
        'Put the file back, correct its owner and mode, or repair the disk; nsqd then continues by itself. If the volume has to be unmounted for that, stop nsqd first.',
    },
  },
  DISK_STALLED: {
    levels: ['error'],
    entry: READING,
    alerts: ['NsqdDiskStalled'],
    advice: {
      volume:
        'Check the volume and the kernel log; nsqd continues by itself once the disk answers.',
    },
  },
  DISK_SLOW: {
    levels: ['notice'],
    entry: ONE_MACHINE,
    advice: { volume: 'Check the volume, its other users and the kernel log.' },
  },
  MESSAGES_LOST: {
    levels: ['error', 'warning', 'notice'],
    entry: READING,
    alerts: ['NsqdMessagesLost', 'NsqdCopiesLost'],
    advice: {
      disk: "Check the disk, and that no job removes *.log files from the data path; nsqd's log names the files. Restore a backup, or publish the messages again. A restart of nsqd ends this report.",
      restore:
        'Run "tsq restore" again into an empty directory, and start an nsqd there. Messages published since are only in the present data path. To end this warning, delete {folder}.',
      nats: 'Acknowledged messages may be missing, unless "tsq stranded deliver" recovers them. Otherwise restore a backup or publish them again. Check the disks of NATS.',
    },
  },
  CLOCK_DIFFERENCE: {
    levels: ['warning'],
    entry: OTHER,
    alerts: ['NsqdClockOff'],
    advice: { synchronize: 'Synchronize the clocks, for example with NTP.' },
  },
  AUTH_UNAVAILABLE: {
    levels: ['error'],
    entry: AT_RISK,
    alerts: ['NsqdAuthUnavailable'],
    advice: { servers: "Check the servers in --auth-http-address. nsqd's log has their errors." },
  },
  CERTIFICATE_EXPIRED: {
    levels: ['warning'],
    entry: AT_RISK,
    alerts: ['NsqdCertificateExpired'],
    advice: CERTIFICATE_ADVICE,
  },
  CERTIFICATE_EXPIRING: {
    levels: ['notice'],
    entry: AT_RISK,
    alerts: ['NsqdCertificateExpiring'],
    advice: CERTIFICATE_ADVICE,
  },
  LOG_FAILING: {
    levels: ['warning'],
    entry: OTHER,
    advice: {
      output:
        "Free the log's disk, or check the program that reads nsqd's standard error. Messages are not affected.",
    },
  },
  PROBLEM_LOGGED: {
    levels: ['notice', 'warning'],
    entry: OTHER,
    advice: {
      read: 'The log has the details. Correct the cause, unless it has passed.',
      withheld:
        'To see the text, read that log, or run "tsq status" with a secret that may operate the node.',
    },
  },
  LOG_LINES_LOST: { levels: ['notice'], entry: OTHER, advice: NONE },
  DRAINING: {
    levels: ['notice'],
    entry: PUBLISHING,
    advice: {
      consume: 'Keep its consumers connected until its backlog is gone.',
      blocked:
        'It cannot exit while it has {what}. Return dead letters with "tsq dead return", resume what is paused, and keep consumers connected.',
    },
  },
  TOMBSTONED: { levels: ['notice'], entry: OTHER, advice: { stop: 'To retire it, stop it now.' } },
  OLDER_VERSION: {
    levels: ['notice'],
    entry: OTHER,
    advice: { upgrade: 'Finish the upgrade.' },
  },
  GOSSIP_SPLIT: {
    levels: ['warning'],
    entry: OTHER,
    alerts: ['NsqdApart'],
    advice: { ports: 'Check that UDP and TCP are open between their --gossip-address ports.' },
  },
  NODE_LEFT: {
    levels: ['notice'],
    entry: DELIVERING,
    advice: { start: 'Start it again. If it is gone for good: tsq forget {node}' },
  },
  NODE_ABSENT: {
    levels: ['warning', 'notice', 'done'],
    entry: DELIVERING,
    advice: {
      dead: 'Restart or replace it.',
      unconfirmed: 'Check that it is running, and that {witnesses} can reach it.',
      silent: 'Restart or replace {node}.',
      running: '{node} is running. If this lasts, check its connection to NATS.',
      ...NONE,
    },
  },

  // ---- Messages ----

  PUBLISHES_REFUSED: {
    levels: ['error', 'notice'],
    entry: PUBLISHING,
    alerts: ['NsqdPublishesRefused'],
    advice: {
      max_depth:
        'Add consumers, or raise that limit. "tsq channel list {topic}" shows the backlogs.',
      replication: RESOLVE_NATS,
      no_topic:
        'If the topic was deleted by mistake, restore it. Otherwise create it with its settings, or correct the producer.',
      stopping: 'Publish to another node.',
      maintenance: 'Producers should retry while a topic is resized, restored or deleted.',
      invalid: "Correct the producer, or raise nsqd's limit, such as --max-msg-size.",
      tls: USE_TLS,
      login: "Check the producer's secret, and that the auth server responds, if there is one.",
      permissions: "Check the producer's secret and permissions.",
      ...DISK_ADVICE,
    },
  },
  CLIENTS_DENIED: {
    levels: ['notice', 'error'],
    entry: CONNECTING,
    advice: {
      tls: USE_TLS,
      handshake:
        "If it has timed out, check the network and the load of both machines. Otherwise check that the client trusts nsqd's certificate, and sends its own if nsqd requires one.",
      no_users: 'That node has no users. Add them, or let the client send no secret.',
      subscription:
        "nsqd could not serve the subscription. Resolve that node's other findings, and check --max-channel-consumers and --auto-create-topics. nsqd's log has the reason.",
      secret:
        "Check that client's secret and permissions. Until then it cannot publish or consume.",
      settings:
        "Correct that client's settings, or raise nsqd's limit. nsqd's log has the details.",
      descriptors:
        "Raise nsqd's limit on file descriptors (ulimit -n, or LimitNOFILE in its unit), or connect fewer clients.",
      ...NONE,
    },
  },
  DELIVERY_STALLED: {
    levels: ['notice', 'error'],
    entry: DELIVERING,
    alerts: ['NsqdDeadConsumer', 'NsqdDeliveryStalled'],
    advice: {
      connect:
        'Connect consumers to every nsqd. If they use discovery, check that it lists this node, and that they can reach its --broadcast-address.',
      not_ready:
        'Raise their max_in_flight to at least the number of nodes. Restart one that hangs, or that has stopped calling /receive.',
      backoff: `${BACKOFF}. Otherwise raise their max_in_flight to at least the number of nodes.`,
      unanswered: CHECK_HANDLERS,
      failing:
        'Check why their handlers fail. If they requeue to postpone work: tsq {kind} set {target} count_requeues=no',
      disconnecting: 'Check their logs for crashes and restarts.',
      blocked_key:
        'Fix the handler, or let the message become a dead letter: tsq {kind} set {target} max_attempts=4',
      handover: RESOLVE_NATS,
      rate: 'To lift the limit: tsq {kind} set {target} rate=0',
      retrying: 'Check why their handlers fail.',
      busy: 'Add consumers, or check whether their handlers hang.',
      busy_key: 'If that takes too long, check its handler.',
      unwritable:
        'That node cannot write some files, and a failed message holds its key until its dead letter is on disk. Correct that first; otherwise check the handler.',
      full_disk: ROOM_FOR_DEAD_LETTERS,
      ...NONE,
    },
  },
  CONSUMERS_STALLED: {
    levels: ['notice'],
    entry: DELIVERING,
    advice: { handlers: CHECK_HANDLERS },
  },
  NO_CONSUMER: {
    levels: ['notice', 'error'],
    entry: DELIVERING,
    alerts: ['NsqdTopicWithoutChannel'],
    advice: {
      start: 'Start a consumer. The messages are kept until then, within any ttl or max_depth.',
      feeds:
        'Start "tsq feeds", or read its log if it is running. Keep this channel: it holds their unfinished work.',
      full_disk: ROOM_FOR_DEAD_LETTERS,
    },
  },
  BACKLOG_OVERDUE: {
    levels: ['error'],
    entry: THROUGHPUT,
    alerts: ['NsqdBacklogOverdue'],
    advice: {
      consumers:
        'Start or add consumers, or lift a pause or rate. If it may wait longer: tsq {kind} set {target} alert_after=<duration>',
      dead: 'Return or drop them with "tsq dead". If they may wait longer: tsq channel set {target} alert_after=<duration>',
    },
  },
  FALLING_BEHIND: {
    levels: ['notice'],
    entry: THROUGHPUT,
    alerts: ['NsqdDeepChannel', 'NsqdChannelFallsBehind', 'NsqdOldMessages'],
    advice: {
      consumers: 'Add consumers.',
      backoff: `${BACKOFF}. Otherwise add consumers.`,
      expect:
        'Start or add consumers, or lift a pause or rate. If this is intended, say how long messages may wait: tsq {kind} set {target} alert_after=<duration>',
    },
  },
  ORDER_BOTTLENECK: {
    levels: ['notice', 'warning'],
    entry: THROUGHPUT,
    advice: {
      batching:
        'It needs no order, so turn that off for this channel: tsq channel set {target} order_by=off',
      one_per_key:
        'More consumers will not help. Let them finish each message sooner. If they finish in batches and need no order: tsq channel set {target} order_by=off',
    },
  },
  PAUSED: {
    levels: ['notice', 'warning'],
    entry: DELIVERING,
    advice: {
      everywhere:
        'An operator or an application has requested this, without an end. To resume: tsq {kind} unpause {target}',
      partly:
        'To resume everywhere: tsq {kind} unpause {target}. To pause everywhere: tsq {kind} pause {target}',
      hold: 'To lift the hold: tsq {kind} unset {target} hold_until',
      configured_hold: 'To override the file: tsq {kind} set {target} hold_until=off',
    },
  },
  DEAD_LETTERS: {
    levels: ['notice'],
    entry: DELIVERING,
    alerts: ['NsqdDeadLetters'],
    advice: { list: 'To see why: tsq dead list {topic} {channel}' },
  },
  MESSAGES_DISCARDED: {
    levels: ['notice'],
    entry: DELIVERING,
    advice: {
      limit:
        'If that is not intended, add consumers or change the limit: see "tsq {kind} show {target}".',
      ephemeral:
        'If that is not intended, add consumers or change the limit: see "tsq {kind} show {target}" and nsqd\'s --mem-queue-size.',
      ttl: 'If that is not intended, consume them sooner, or raise the ttl of the messages or the one in "tsq {kind} show {target}".',
      sampling: 'If that is not intended, remove the sample rate from its consumers.',
      attempts:
        'Correct the handler, or use a channel that is not ephemeral, which keeps such messages as dead letters.',
      dead: 'If that is not intended, return dead letters sooner, or raise max_dead or keep_dead_for on the channel that they come from.',
      disk: "Check that node's disk. nsqd's log names the damaged file.",
      ...NONE,
    },
  },
  CLIENT_GAVE_UP: {
    levels: ['notice'],
    entry: DELIVERING,
    advice: {
      attempts:
        'Set MaxAttempts = 0 in go-nsq or max_tries=0 in pynsq, or keep such messages as dead letters: tsq {kind} set {target} max_attempts=5',
    },
  },
  ORDER_AT_RISK: {
    levels: ['notice'],
    entry: ORDER,
    advice: {
      prefetch:
        'Prefetch no more than the handlers can run: lower MaxInFlight in go-nsq, max_in_flight in pynsq or setDefaultMaxInFlight in nsq-j. Over HTTP, lower max, or renew with /extend. If a handler takes that long, raise the message timeout.',
    },
  },
  POINTER_UNMATCHED: {
    levels: ['warning', 'notice'],
    entry: ORDER,
    alerts: ['NsqdPointerUnmatched'],
    advice: {
      similar:
        'They have a similar field. Correct the producers, or run: tsq {kind} set {target} {setting}={pointer}',
      absent:
        'Point it at a string or number that the JSON bodies have, or turn it off: tsq {kind} set {target} {setting}=off',
      partitioned:
        'Several partitions fix {setting}. Make the producers send that field, or go back to one partition: tsq topic set {topic} partitions=1 {setting}={pointer}',
    },
  },
  FILTER_FIELD_MISSING: {
    levels: ['warning', 'notice'],
    entry: 'a-filter-skips-too-much',
    alerts: ['NsqdFilterSkipsAll'],
    advice: {
      correct:
        'Correct the publishers or the filter. Skipped messages can be replayed if the topic has retain_for. To get all messages meanwhile, run: tsq channel set {target} filter=off',
    },
  },
  MESSAGES_UNMATCHED: {
    levels: ['notice'],
    entry: 'a-filter-skips-too-much',
    alerts: ['NsqdUnmatchedMessages'],
    advice: {
      compare:
        'If a service needs them, correct their publisher or a filter: see "tsq topic show {topic}". They can be replayed if the topic has retain_for. This notice ends an hour after the last one.',
    },
  },
  SCHEDULE_FAILING: {
    levels: ['error'],
    entry: DELIVERING,
    alerts: ['NsqdScheduleFailing'],
    advice: {
      cause:
        'Remove that cause, and it tries again by itself. "tsq schedule show {name}" lists its due times.',
      queue:
        'Remove that cause, and they try again by themselves. "tsq queue-schedule list {name}" shows their due times.',
    },
  },

  // ---- Differences between nodes ----

  TOPIC_MISSING: {
    levels: ['warning', 'notice'],
    entry: DIFFERENCES,
    advice: {
      create:
        'To create it everywhere: {commands}. Then repeat any "tsq topic set" and "tsq channel set". If you have deleted it while a node was down, repeat that deletion instead.',
    },
  },
  CHANNEL_MISSING: {
    levels: ['notice', 'warning'],
    entry: DIFFERENCES,
    advice: {
      create:
        'If its consumers read from all nodes: tsq channel create {target}. If you have deleted it while a node was down, repeat that deletion instead. If it belongs to one host, as for an archiver or a canary: tsq channel set {target} alert_after=never',
    },
  },
  SETTINGS_DIFFER: {
    levels: ['warning', 'notice'],
    entry: DIFFERENCES,
    advice: {
      named:
        'Compare them with "tsq topic show {topic}", and give all nodes the right values: {commands}. To remove a setting, use "unset" with its name.',
      unnamed: 'Compare them with "tsq topic show {topic}", and set them again.',
      replicate:
        'During an upgrade, finish it first. If the topic is to be replicated, give {nodes} the --replicate-to and --replicated-topics of the other nodes. If not, leave it out of --replicated-topics on the others; without that flag, a node replicates every topic. Restart one node at a time.',
    },
  },
  DURABILITY_GAP: {
    levels: ['error'],
    entry: DIFFERENCES,
    alerts: ['NsqdDurabilityGap'],
    advice: {
      replicate:
        'Restart {nodes} with --replicate-to. If one disk is enough for the topic, run "tsq topic set {topic} durability=synced" instead.',
    },
  },
  SCHEDULE_DUPLICATED: {
    levels: ['notice'],
    entry: DIFFERENCES,
    advice: {
      delete:
        'Compare them with "tsq schedule list", and keep one. For example: tsq schedule delete {name} --nsqd-http-address={node}',
      ...NONE,
    },
  },
  TOPIC_RECREATED: {
    levels: ['notice'],
    entry: OTHER,
    advice: {
      settings:
        'Channels that were missing meanwhile have not received its messages. If this is intended, run "tsq topic create {topic}". Otherwise restore its backup, or run: {commands}',
    },
  },

  // ---- NATS ----

  NO_QUORUM: {
    levels: ['error'],
    entry: NATS_DOWN,
    alerts: ['NsqdNoQuorum'],
    advice: {
      servers:
        'Check that two of the three NATS servers are running and can reach each other. If two have lost their disks, copy the data of the third to them before they start, or they can erase it.{error}',
      connection: 'NATS works for {writing}, so check the connection of {affected} to it.{error}',
      third:
        'Start or replace the third NATS server, and keep the other nodes running until then. The topics then open without a restart.{error}',
    },
  },
  NATS_SERVER_MISSING: {
    levels: ['warning', 'notice'],
    entry: NATS_DOWN,
    alerts: ['NsqdReplicaMissing'],
    advice: {
      down: 'Check that {servers} is running, that its disk works, and that it reaches the other servers.',
      behind:
        'Let {servers} catch up. If it does not, read its log, and check its disk and its links. If the log has a write error, restart that server: NATS does not resume by itself.',
      unknown:
        'Add the missing server, or set the stream to three replicas with "nats stream edit".',
    },
  },
  NATS_MEMBER_ABSENT: {
    levels: ['warning', 'notice'],
    entry: NATS_DOWN,
    advice: {
      forget: 'Start that server. If it is gone for good: tsq cluster forget {member}',
      start:
        'Start the servers that are down. NATS can remove a member only while it has its majority.',
    },
  },
  NATS_NAME_SHARED: {
    levels: ['warning'],
    entry: NATS_DOWN,
    advice: {
      rename:
        'Stop the server that was copied from the other. If it replaces a lost one, give it the server_name of that one, and start it with an empty store.',
    },
  },
  NATS_FULL: {
    levels: ['error'],
    entry: 'nats-is-full',
    alerts: ['NsqdNatsFull'],
    advice: NATS_SPACE_ADVICE,
  },
  NATS_ALMOST_FULL: {
    levels: ['notice', 'warning'],
    entry: 'nats-is-full',
    alerts: ['NsqdNatsAlmostFull', 'NsqdNatsDiskAlmostFull'],
    advice: NATS_SPACE_ADVICE,
  },
  NATS_NOT_SYNCING: {
    levels: ['warning'],
    entry: AT_RISK,
    alerts: ['NsqdNatsNotSyncing'],
    advice: {
      sync: 'Set "sync_interval: always" in the jetstream block there, and restart one server at a time, each once "tsq ok-to-stop" succeeds.',
    },
  },
  NATS_TOO_OLD: {
    levels: ['warning'],
    entry: AT_RISK,
    alerts: ['NsqdNatsTooOld'],
    advice: {
      upgrade:
        'Upgrade to {version} or later, one server at a time, each once "tsq ok-to-stop" succeeds.',
    },
  },
  COPIES_LOST: {
    levels: ['notice'],
    entry: NATS_LOSS,
    advice: { explain: 'No message was lost. Find out what happened to NATS.' },
  },
  CHANGES_LOST: {
    levels: ['error', 'notice'],
    entry: NATS_LOSS,
    advice: {
      settings:
        'Check the settings and channels of that topic, and find out what happened to NATS.',
    },
  },
  STRANDED_COPY: {
    levels: ['error'],
    entry: NATS_LOSS,
    alerts: ['NsqdStrandedCopy'],
    advice: { deliver: 'Run "tsq stranded deliver".' },
  },
  UNVERIFIED_COPY: {
    levels: ['notice'],
    entry: NATS_LOSS,
    advice: {
      drop: 'Keep it if NATS has ever lost data. Otherwise delete it with "tsq stranded drop".',
      ...NONE,
    },
  },
  STREAM_DAMAGED: {
    levels: ['error'],
    entry: NATS_LOSS,
    advice: {
      keep: 'Keep the disk of {node}, and check the disks of NATS. The stream stays until you delete it.',
    },
  },
  MOVING: {
    levels: ['notice', 'warning', 'error'],
    entry: DELIVERING,
    alerts: ['NsqdMoveStuck', 'NsqdWithoutCopy'],
    advice: {
      upgrade:
        'Upgrade {nodes}, one at a time, each once "tsq ok-to-stop" succeeds. The topics then move by themselves.',
      cause: 'Remove that cause. The nodes try again by themselves.',
      stream: 'Start {node}, or remove that obstacle on another node.',
      keep: 'Keep {node} running until they have moved, which they do by themselves.',
      ...NONE,
    },
  },

  // ---- Machines that half work ----

  MACHINE_CUT_OFF: {
    levels: ['warning', 'error', 'notice'],
    entry: ONE_MACHINE,
    advice: {
      network:
        'Check that {machine} is up, and check {what} there.{clients} Leave the others running.',
      running: '{machine} is up, so check {what} there.{clients} Leave the others running.',
      several:
        'Check that {machines} are up. If they are, check firewalls and routing between them and {testers}. Leave {testers} running.',
    },
  },
  LINK_FAULT: {
    levels: ['warning', 'error', 'notice'],
    entry: ONE_MACHINE,
    advice: {
      network: 'Check {what} between them, in both directions. Both ends can keep running.',
      machine:
        'Check that {machine} is up. If it is, check {what} between them, in both directions, and leave both running.',
    },
  },
  NAME_UNRESOLVED: {
    levels: ['warning', 'error', 'notice'],
    entry: ONE_MACHINE,
    advice: {
      resolver: 'Check the resolver there. A container or pod has its name only while it runs.',
    },
  },
  NATS_SERVER_DOWN: {
    levels: ['warning', 'error'],
    entry: ONE_MACHINE,
    advice: {
      refused: 'Start it. If it ends again, read its log and check its disk.',
      rejected:
        'Read its log, and check its certificate, users and disk. Once that is corrected, restart it.',
      silent: 'Check for a frozen process or a hung disk there, and then restart it.',
    },
  },
  NATS_SERVER_SLOW: {
    levels: ['notice', 'warning', 'error'],
    entry: ONE_MACHINE,
    advice: {
      disk: 'Unless it is catching up after a start, read its log, and check whether its disk is hung, slow, full or read-only.',
    },
  },
  FLAPPING: {
    levels: ['error', 'warning', 'notice'],
    entry: ONE_MACHINE,
    advice: {
      machine:
        'Check its machine for packet loss, a disk that stalls, pauses and crashes. It is used again by itself, and at once if no other is left.',
    },
  },
  NODE_SLOW: {
    levels: ['notice'],
    entry: ONE_MACHINE,
    advice: {
      machine:
        'Check its disk, its CPU and memory, and its network. It takes its share again by itself.',
    },
  },

  // ---- Partitions ----

  NO_LEADER: {
    levels: ['error'],
    entry: DELIVERING,
    alerts: ['NsqdPartitionWithoutLeader'],
    advice: {
      wait: 'Another node takes over within seconds. If none does, check NATS, and that a node is neither draining nor out of disk space.',
    },
  },
  LEADER_WITHOUT_CONSUMER: {
    levels: ['error'],
    entry: DELIVERING,
    advice: { connect: 'To deliver it, connect consumers to every nsqd.' },
  },
  PARTITION_STALLED: {
    levels: ['error'],
    entry: DELIVERING,
    alerts: ['NsqdPartitionStalled'],
    advice: {
      leader: 'Check the connection of {leader} to NATS, in both directions.',
      either:
        'Check the connections of {node} and {leader} to NATS and to each other, in both directions.',
    },
  },
  SHARD_UNREADABLE: {
    levels: ['error'],
    entry: DELIVERING,
    advice: { space: 'Check its free disk space and the NATS servers. It tries again by itself.' },
  },
  HANDOVER: {
    levels: ['notice'],
    entry: DELIVERING,
    advice: { wait: 'They resume once its running handlers have finished or timed out.' },
  },
  NO_STANDBY: {
    levels: ['notice'],
    entry: OTHER,
    advice: {
      space:
        'Give another nsqd --replicate-standby and enough free disk space. The leader asks again every minute.',
    },
  },
  STANDBY_BEHIND: {
    levels: ['notice'],
    entry: OTHER,
    alerts: ['NsqdStandbyBehind'],
    advice: {
      wait: 'Let it catch up before any planned work on {leader}. If it does not, check its disk and its connection to NATS.',
    },
  },
  RESIZING: {
    levels: ['warning'],
    entry: PUBLISHING,
    alerts: ['NsqdPublishesPaused'],
    advice: {
      finish:
        'Let the consumers of its ordered channels finish their backlog, or cancel the change: tsq topic set {topic} partitions={count}',
    },
  },
  RESTORING: {
    levels: ['error'],
    entry: PUBLISHING,
    alerts: ['NsqdRestoreUnfinished'],
    advice: { repeat: 'If "tsq restore" is no longer running, run the same command again.' },
  },
  PARTITIONS_MISSING: {
    levels: ['error'],
    entry: NATS_LOSS,
    alerts: ['NsqdPartitionsMissing'],
    advice: {
      replicate: 'Restart nsqd with the --replicate-to that it had. The topic is in NATS.',
      restore:
        'If NATS is reachable, restore the topic from a backup, or set its partitions again.',
    },
  },
} as const satisfies Readonly<Record<string, Declaration>>

export type FindingCode = keyof typeof FINDINGS
