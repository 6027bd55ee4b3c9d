// Everything there is to say about each command. The reference pages and the shell completions are made from it.

import { defineOptions, type OptionTable } from '@tsq/daemon'
import { feedsOptions } from '@tsq/feeds'
import { nsqadminOptions } from '@tsq/nsqadmin'
import { CHANNEL_SETTINGS, nsqdOptions, SETTINGS } from '@tsq/nsqd'
import { nsqlookupdOptions } from '@tsq/nsqlookupd'
import {
  RECORD_USAGE,
  RECORDING_USAGE,
  RECORDING_VERBS,
  recordingOptions,
  recordOptions,
  REPLAY_USAGE,
  replayOptions,
  SNIFF_USAGE,
  SNIFF_VERBS,
  sniffOptions,
} from '@tsq/sniffer'
import {
  nsqStatOptions,
  nsqTailOptions,
  nsqToFileOptions,
  nsqToHttpOptions,
  nsqToNsqOptions,
  toNsqOptions,
} from '@tsq/tools'

import { dataPathOptions } from '../data-path.ts'
import { drillOptions } from '../drill/options.ts'
import { importOptions } from '../import.ts'
import { pubOptions } from '../pub.ts'
import { channelOptions, MOVES } from '../topics/channel.ts'
import { DEAD_VERBS, deadOptions } from '../topics/dead.ts'
import { nodesOptions } from '../topics/nodes.ts'
import { VERBS } from '../topics/settings.ts'
import { clusterOptions, upOptions } from '../up/options.ts'

/** One command. */
export interface Page {
  /** As typed: `nsq_to_file`, `tsq up`. */
  readonly command: string
  /** Another name for it: `tsq to-file`. */
  readonly alias?: string
  readonly summary: string
  readonly synopsis: string
  readonly table: OptionTable
  /** Whether its options may stand in a TOML file too. */
  readonly hasConfig?: boolean
  readonly hasVersion?: boolean
  /** Arguments that aren't flags, for completion. */
  readonly words?: readonly string[]
  /** Paragraphs for the reference page. */
  readonly notes?: readonly string[]
}

const TOOL_EXIT =
  'Exit code 0 after a clean end, 1 for a value that cannot be used or a failure, 2 for a flag that cannot be understood.'
const TOOL_STOP =
  'INT and TERM stop it gently: it takes no new messages, answers those in hand and ends, after 30 s in any case.'
const NEVER_GIVES_UP =
  'It never gives a message up for its attempts, as NSQ 1.3.0 does after five. `--consumer-opt=max_attempts,5` brings that ' +
  'limit back, and with it the loss.'
const LIVE_GUIDE = '[passing messages on and looking at them](../../guides/traffic/relaying.md)'

const SETTINGS_GUIDE =
  'What can be set, and what counts when several say something, is in [settings](../settings.md).'
const SETTINGS_NODES =
  'Every nsqd that has the topic is told, and what each answered is printed. A topic that none has yet is made on all of them. An ' +
  'nsqd that gets the topic later goes by its configuration file alone. Exit code 1 when an nsqd did not answer or refused, 2 for a ' +
  'command line that cannot be understood.'

const NO_OPTIONS = defineOptions({})

export const SHELLS = ['bash', 'zsh', 'fish'] as const

export const pages: readonly Page[] = [
  {
    command: 'nsqd',
    alias: 'tsq nsqd',
    summary: 'the broker',
    synopsis: 'nsqd [flags]',
    table: nsqdOptions,
    hasConfig: true,
    hasVersion: true,
  },
  {
    command: 'nsqlookupd',
    alias: 'tsq nsqlookupd',
    summary: 'the directory: which nsqd has which topic',
    synopsis: 'nsqlookupd [flags]',
    table: nsqlookupdOptions,
    hasConfig: true,
    hasVersion: true,
  },
  {
    command: 'nsqadmin',
    alias: 'tsq nsqadmin',
    summary: 'the page for operators',
    synopsis: 'nsqadmin [flags]',
    table: nsqadminOptions,
    hasConfig: true,
    hasVersion: true,
  },
  {
    command: 'tsq feeds',
    summary: 'activity feeds, kept up to date through nsqd',
    synopsis: 'tsq feeds --nsqd-tcp-address=<host:port>... [flags]',
    table: feedsOptions,
    hasConfig: true,
    hasVersion: true,
    notes: [
      "It speaks the API of Stream (getstream.io), version 1.0, so Stream's clients work with it. The guide to [activity feeds](../../guides/feeds/feeds.md) " +
        'begins with an example, and says what is promised.',
      'Feeds are kept in LevelDB, in the folder `feeds.level` of the data path. A release of tsq comes without it: `npm install classic-level@3` once. ' +
        'With `--postgres-url` they are in a table `tsq_feeds` of PostgreSQL; that takes `npm install pg@8`.',
      'INT and TERM stop it gently: it answers requests under way, finishes the messages in hand and closes the store. What is left in nsqd it does ' +
        'after the next start.',
      "`tsq feeds explain 'decay_gauss(time) * log(likes + 1)' ann.json bob.json --at=2026-07-01T12:00:00` shows what each part of a score comes to for " +
        'these activities: why one is above the other. `--ranking=hot.json` takes functions, defaults and the score from a ranking method.',
      '`tsq feeds demo --feeds-http-address=<host:port>` lets 1,000 made-up people use feeds that run, and serves the page on which one looks over their ' +
        'shoulders. `tsq up --demo feeds` starts all of it. `tsq feeds demo --help` lists its flags.',
    ],
    words: ['explain', 'demo'],
  },
  {
    command: 'nsq_tail',
    alias: 'tsq tail',
    summary: 'prints the messages of topics',
    synopsis: 'nsq_tail --topic=<topic>... --nsqd-tcp-address=<host:port>... [flags]',
    table: nsqTailOptions,
    hasVersion: true,
    notes: [
      '`tsq tail <topic>...` takes topics without a flag too, and prints what any nsqd of the cluster gets from then on: it consumes ' +
        'from all that nsqlookupd knows, that of this machine unless told otherwise, and makes the topic where it is not there yet.',
      'With `--n` everything printed is finished, and nothing else was taken.',
      NEVER_GIVES_UP,
      TOOL_STOP,
      TOOL_EXIT,
    ],
  },
  {
    command: 'nsq_stat',
    alias: 'tsq stat',
    summary: 'shows what a channel does, again and again',
    synopsis:
      'nsq_stat --topic=<topic> --channel=<channel> --nsqd-http-address=<host:port>... [flags]',
    table: nsqStatOptions,
    hasVersion: true,
    notes: [
      'On a terminal it is a table that stays in its place; elsewhere its lines are those of NSQ.',
      'INT, TERM and HUP end it at once.',
      TOOL_EXIT,
    ],
  },
  {
    command: 'nsq_to_file',
    alias: 'tsq to-file',
    summary: 'archives topics to files, a message a line',
    synopsis: 'nsq_to_file --topic=<topic>... --nsqd-tcp-address=<host:port>... [flags]',
    table: nsqToFileOptions,
    hasVersion: true,
    notes: [
      'A message is finished once its line is synced to disk, and never before. The guide to [archiving](../../guides/traffic/archiving.md) ' +
        'says what that means for rotation, compression and restarts.',
      'In `--datetime-format`: `%Y` `%y` `%m` `%d` `%H` `%I` `%M` `%S` `%p` `%B` `%b` `%A` `%a` `%Z` `%z` `%%`; everything else ' +
        'stays as it is.',
      NEVER_GIVES_UP,
      'HUP closes the file being written; the next message opens another. ' + TOOL_STOP,
      TOOL_EXIT,
    ],
  },
  {
    command: 'nsq_to_http',
    alias: 'tsq to-http',
    summary: 'sends messages as HTTP requests',
    synopsis:
      'nsq_to_http --topic=<topic> --post=<url>... --nsqd-tcp-address=<host:port>... [flags]',
    table: nsqToHttpOptions,
    hasVersion: true,
    notes: [
      'A message is finished once its request was answered with success, and goes back to nsqd otherwise. The guide to ' +
        `${LIVE_GUIDE} says how the modes differ.`,
      NEVER_GIVES_UP,
      TOOL_STOP,
      TOOL_EXIT,
    ],
  },
  {
    command: 'nsq_to_nsq',
    alias: 'tsq nsq-to-nsq',
    summary: 'publishes messages to other nsqd',
    synopsis:
      'nsq_to_nsq --topic=<topic>... --nsqd-tcp-address=<host:port>... --destination-nsqd-tcp-address=<host:port>... [flags]',
    table: nsqToNsqOptions,
    hasVersion: true,
    notes: [
      'A message is finished once a destination has answered `OK`, or when the filter has no use for it; see ' +
        `${LIVE_GUIDE}.`,
      NEVER_GIVES_UP,
      TOOL_STOP,
      TOOL_EXIT,
    ],
  },
  {
    command: 'to_nsq',
    alias: 'tsq to-nsq',
    summary: 'publishes the records of standard input',
    synopsis: 'to_nsq --topic=<topic> --nsqd-tcp-address=<host:port>... [flags] < input',
    table: toNsqOptions,
    notes: [
      'Empty records are left out; the last one needs no delimiter. On a terminal it shows how many records are published, and ' +
        'how fast.',
      'What an nsqd refuses, or a connection that is lost, ends it with exit code 1. By then some of the records after the last one ' +
        'acknowledged may be published too: up to 4 MB of them are on their way at a time.',
      'INT and TERM end it when what has been read is published.',
      TOOL_EXIT,
    ],
  },
  {
    command: 'tsq up',
    summary: 'runs a cluster on this machine: nsqlookupd, nsqd and nsqadmin, supervised',
    synopsis: 'tsq up [flags]',
    table: upOptions,
    notes: [
      'What the daemons log is shown as one log. What nsqadmin and consumers ask every few seconds, and is answered as ever, is left out of it.',
      'Ctrl-C or `tsq down` stops all in order; a second Ctrl-C kills what is left.',
      'With `--replicated` no message is lost with an nsqd and its disk. Three copies on one machine only show how that works: ' +
        '`tsq drill` tries it.',
    ],
  },
  {
    command: 'tsq drill',
    summary: 'loses a node of a replicated cluster with its disk, and counts what is missing',
    synopsis: 'tsq drill [flags]',
    table: drillOptions,
    notes: [
      'It publishes numbered messages over all nsqd of a cluster that `tsq up --nsqd=3 --replicated` runs. Half way it kills the ' +
        'last nsqd and deletes its folder; `tsq up` then starts it with an empty one. A consumer reads until another nsqd has taken ' +
        'over what the lost one had and everything has arrived. It asks before it deletes anything.',
      'Exit code 1 when a message is missing that had been answered with `OK`, or when the drill could not be held.',
    ],
  },
  {
    command: 'tsq status',
    summary: 'says what of the cluster runs; exit code 1 where not all of it is up',
    synopsis: 'tsq status [flags]',
    table: clusterOptions,
  },
  {
    command: 'tsq down',
    summary: 'stops the cluster',
    synopsis: 'tsq down [flags]',
    table: clusterOptions,
  },
  {
    command: 'tsq topic',
    summary: 'shows or changes the settings of a topic',
    synopsis: 'tsq topic show|set|unset [flags] <topic> [name=value...]',
    table: nodesOptions,
    words: [...VERBS, ...SETTINGS.map(({ name }) => `${name}=`)],
    notes: [SETTINGS_GUIDE, SETTINGS_NODES],
  },
  {
    command: 'tsq channel',
    summary:
      'shows or changes the settings of a channel, takes it back in time, or makes one that begins there',
    synopsis:
      'tsq channel show|set|unset [flags] <topic> <channel> [name=value...] | ' +
      'tsq channel create|seek|copy [flags] <topic> <channel> <place or new channel>',
    table: channelOptions,
    words: [...VERBS, ...MOVES, ...CHANNEL_SETTINGS.map(({ name }) => `${name}=`)],
    notes: [
      SETTINGS_GUIDE,
      '`tsq channel seek orders billing 2h`: billing gets the last two hours again. A place is `beginning`, `end`, a duration ago, ' +
        'a time such as `2026-01-31T07:00`, the id of a message, or `channel:` and the name of another channel. ' +
        'See [replay](../../guides/messaging/replay.md).',
      '`tsq channel create orders reports 2h`: a new channel that begins with the last two hours.',
      '`tsq channel copy orders billing test`: test gets all that billing has not finished, and billing keeps it.',
      SETTINGS_NODES,
    ],
  },
  {
    command: 'tsq dead',
    summary: 'lists the dead letters of a channel, returns them to it, or drops them',
    synopsis: `tsq dead ${DEAD_VERBS.join('|')} [flags] <topic> <channel> [id]`,
    table: deadOptions,
    words: DEAD_VERBS,
    notes: [
      'Without a flag or an id it is about all of them. The id is that of the letter, as listed, or of the message that died; several ' +
        'are joined by commas. The guide to [dead letters](../../guides/messaging/dead-letters.md) shows how they come about.',
      'Returned messages go to this channel and no other. What dies again meanwhile stays a dead letter.',
      'Every nsqd that has the topic is asked. Exit code 1 when one did not answer or refused, 2 for a command line that cannot be understood.',
    ],
  },
  {
    command: 'tsq cancel',
    summary: 'takes back a message that nobody has got yet',
    synopsis: 'tsq cancel [flags] <topic> <id>',
    table: nodesOptions,
    notes: [
      'The id is what `POST /pub?topic=…&answer=id` answered. The message is taken from every channel where it waits or is deferred. Channels that ' +
        'have finished it or have it in flight are named: there it is too late. When it says so, no kill brings the message back.',
      'Exit code 1 when no nsqd has such a message, or one did not answer.',
    ],
  },
  {
    command: 'tsq pub',
    summary: 'publishes each word as a message',
    synopsis: 'tsq pub [flags] <topic> <message>...',
    table: pubOptions,
  },
  {
    command: 'tsq sniff',
    summary: "shows NSQ's traffic, live or from a capture",
    synopsis: SNIFF_USAGE,
    table: sniffOptions,
    words: SNIFF_VERBS,
    notes: [
      'Without a capture it listens on this machine, by starting `tcpdump` or `dumpcap`: only these need the right to capture. From another ' +
        "machine: `ssh host sudo tcpdump -i any -U -w - port 4150 | tsq sniff -`. It works with NSQ's nsqd too.",
      'Where nothing may be captured, `tsq sniff --proxy=127.0.0.1:4152` takes connections and passes them on to nsqd: let the client that you look at ' +
        'connect there.',
      'Captures are files of tcpdump, dumpcap or Wireshark, pcap or pcapng, also packed with gzip. Several, also of several machines, are ' +
        'read as one, by the time of their packets; `--clock-ahead=queue2.pcap=1.5s` corrects a clock.',
      'A filter is an expression such as `\'topic == "orders" && latency > 50ms\'`.',
      'To look at them in Wireshark there is a [plugin](../../../contrib/wireshark/nsq.lua) that knows NSQ.',
      '`tsq sniff summary …` adds everything up: messages, latencies and errors by topic, channel and client, the messages that came most often, ' +
        'and whether a channel waits for its handlers. `RDY full` is the share of time in which consumers had all the messages that they had asked for.',
      '`tsq sniff top` shows the same of what happens now, a second each.',
      '`tsq sniff trace 18a423ccc1669000 …` shows the way of one message: its publish, every delivery, and what became of each.',
      '`tsq sniff conn 2 …` shows only what is said on the connection that the lines call `#2`.',
      'What nsqds say to nsqlookupd is told too: from files always, live with `--port=4150,4160`.',
      'Connections with TLS are read, compressed ones too, when their secrets are at hand: `--tls-keylog=secrets.log` takes what nsqd wrote with ' +
        '`--tls-keylog`, a client on Node with `node --tls-keylog=secrets.log`, or a client in Go with `KeyLogWriter`. A pcapng file may bring them ' +
        'along, by `editcap --inject-secrets tls,secrets.log`. Without them only the version of TLS is shown.',
      'Bytes that the capture missed are shown as `hole`, never guessed. With `--json` each event is a line; times are nanoseconds, `t` as text ' +
        'since it has more digits than a number of JSON keeps.',
      'Exit code 1 when a capture cannot be read or made, 2 for a command line that cannot be understood.',
    ],
  },
  {
    command: 'tsq record',
    summary: 'keeps what is published to nsqd, as seen on the wire',
    synopsis: RECORD_USAGE,
    table: recordOptions,
    notes: [
      'Without a capture it listens on this machine, as [tsq sniff](tsq-sniff.md) does. It records PUB, MPUB, DPUB and their forms with headers, as they ' +
        "were sent, with nsqd's answers, and publishes over HTTP as the same commands.",
      'A filter such as `\'topic == "orders" && bytes < 1MB\'` chooses publishes.',
      'Where nothing may be captured, `--proxy=127.0.0.1:4152` takes connections and passes them on to nsqd: let producers connect there.',
      'Recordings hold the bodies of messages: only their owner can read the files. `--redact=customer.name` hides a field before anything is ' +
        'written. Secrets of AUTH are never in them.',
      'Every second, or after 1 MiB, what was published is in the file, whatever happens then. A publish of which the capture lacks bytes is left out, and ' +
        'counted.',
    ],
  },
  {
    command: 'tsq recording',
    summary: 'says what is in recordings, or makes a new one of them',
    synopsis: RECORDING_USAGE,
    table: recordingOptions,
    words: RECORDING_VERBS,
    notes: [
      '`info` adds up messages by topic. `cat` prints a line of JSON for each publish. `verify` reads everything; exit code 1 when something is damaged. ' +
        '`cut --output=part.tsqrec --skip=1h --for=10m` keeps a part; `merge` is the same command for several recordings.',
      'Lines of `cat`, changed or not, are taken wherever a recording is, and `-` is standard input: ' +
        '`tsq recording cat a.tsqrec | jq -c … | tsq replay --to=127.0.0.1:4150 -`.',
    ],
  },
  {
    command: 'tsq replay',
    summary: 'publishes again what was recorded',
    synopsis: REPLAY_USAGE,
    table: replayOptions,
    notes: [
      'It plays recordings of [tsq record](tsq-record.md), and captures of tcpdump or Wireshark. Several are played together, by their times.',
      'Each publish has its time from the start of the replay. So what is late is caught up, and delays do not add up.',
      'When a target goes away, publishes are tried again until it is back. Those that may have arrived before are counted as `maybe twice`. In the end ' +
        'each publish was acked, refused or given up; exit code 0 only if all were acked.',
      'With `--state=FILE` the same command goes on where the last one ended. After a kill, what was published in the last second may come twice.',
      '`--live` needs no recording: what is published to the nsqd of this machine is published to the target too, three seconds later, until INT. ' +
        'What would be more than ten seconds late is dropped and counted. What others publish to the target itself is left alone.',
      'It refuses to publish to an nsqd that the recording comes from, unless `--same-cluster` says so.',
      'INT waits for the answers to what was sent; a second one gives up what has none after a second.',
      'To let a channel have the past of its topic again, use `tsq channel seek`: that needs no recording.',
    ],
  },
  {
    command: 'tsq check',
    summary: 'reads everything on a data path; exit code 1 when something does not check',
    synopsis: 'tsq check [flags] <data-path>',
    table: dataPathOptions,
  },
  {
    command: 'tsq info',
    summary: 'says what is on a data path, without reading it all',
    synopsis: 'tsq info [flags] <data-path>',
    table: dataPathOptions,
  },
  {
    command: 'tsq import',
    summary:
      'takes over what nsqd 1.x left on a data path; exit code 1 when something was left out',
    synopsis: 'tsq import [flags] <data-path>',
    table: importOptions,
  },
  {
    command: 'tsq completion',
    summary: 'prints what makes a shell complete all these commands and their flags',
    synopsis: `tsq completion ${SHELLS.join('|')}`,
    table: NO_OPTIONS,
    words: SHELLS,
    notes: [
      'For bash, in `~/.bashrc`: `source <(tsq completion bash)`.',
      'For zsh, into a folder of `$fpath`: `tsq completion zsh > "${fpath[1]}/_tsq"`.',
      'For fish: `tsq completion fish > ~/.config/fish/completions/tsq.fish`. fish looks for a file of the name of the command, so ' +
        'for the names of NSQ put a line `source` of that file into `config.fish`.',
    ],
  },
]

/** The options whose values are `key,value` with go-nsq's names. */
export const CLIENT_OPTION_FLAGS: readonly string[] = ['consumer-opt', 'producer-opt']
