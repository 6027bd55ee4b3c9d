// Every command. To add a verb, export it with `defineVerb` and add a row. Its module is loaded only when it is used.

import type { Command, CommandEntry } from '@tsq/daemon/command'

import * as daemons from './drop-ins/daemons.ts'
import { vocabulary } from './vocabulary.ts'

const local = from(() => import('./up/commands.ts'))
const cluster = from(() => import('./cluster/verbs.ts'))
const overSsh = from(() => import('./cluster/ssh-verbs.ts'))
const forgetServer = from(() => import('./cluster/forget.ts'))
const grow = from(() => import('./grow/grow.ts'))
const status = from(() => import('./status/status.ts'))
const okToStop = from(() => import('./status/ok-to-stop.ts'))
const topology = from(() => import('./apply/verbs.ts'))
const drain = from(() => import('./drain/drain.ts'))
const drill = from(() => import('./drill/drill.ts'))
const pub = from(() => import('./pub/pub.ts'))
const topic = from(() => import('./topic/verbs.ts'))
const channel = from(() => import('./channel/verbs.ts'))
const settings = from(() => import('./topic/settings.ts'))
const position = from(() => import('./channel/position.ts'))
const dead = from(() => import('./dead/verbs.ts'))
const deadGroups = from(() => import('./dead/groups.ts'))
const schedule = from(() => import('./schedule/verbs.ts'))
const queueSchedule = from(() => import('./schedule/queue-verbs.ts'))
const find = from(() => import('./find/find.ts'))
const list = from(() => import('./list/list.ts'))
const result = from(() => import('./result/verbs.ts'))
const promote = from(() => import('./promote/promote.ts'))
const rerun = from(() => import('./rerun/rerun.ts'))
const cancel = from(() => import('./cancel/cancel.ts'))
const stranded = from(() => import('./stranded/verbs.ts'))
const replace = from(() => import('./replace/replace.ts'))
const outbox = from(() => import('./outbox/verbs.ts'))
const outboxService = from(() => import('./outbox/service.ts'))
const dataPath = from(() => import('./check/verbs.ts'))
const backup = from(() => import('./backup/verbs.ts'))
const nsqImport = from(() => import('./import/import.ts'))
const tools = from(() => import('./drop-ins/tools.ts'))
const traffic = from(() => import('@tsq/traffic'))
const replay = async (): Promise<Command> =>
  (await import('@tsq/traffic')).defineReplay(await import('@tsq/tools'))
const feeds = from(() => import('@tsq/feeds'))
const nsqadmin = from(() => import('@tsq/nsqadmin'))

export const commands: readonly CommandEntry[] = [
  { ...row('tsq', 'a message platform compatible with NSQ'), vocabulary },
  ...under('Try it on this machine', [
    row('tsq up', 'run a supervised cluster on this machine', local('up')),
    row('tsq down', 'stop the cluster of "tsq up"', local('down')),
    row('tsq drill', 'destroy one replicated node and check every message', drill('drill')),
  ]),
  ...under('Send and inspect messages', [
    row('tsq pub', 'publish messages to a topic', pub('pub')),
    row('tsq tail', 'print the messages published to topics', tools('tail')),
    row('tsq find', 'show what has become of a message', find('find')),
    row('tsq list', 'list the messages of a channel by state', list('list')),
    row('tsq result', 'wait for the result of a job, and print it', result('result')),
    row('tsq watch', 'show the state and the progress of a job until it ends', result('watch')),
    row('tsq promote', 'deliver a deferred message now', promote('promote')),
    row('tsq rerun', 'deliver a finished message again', rerun('rerun')),
    row('tsq cancel', 'cancel a waiting message, or stop a running job', cancel('cancel')),
    row('tsq replace', 'replace a message that has not been delivered yet', replace('replace')),
    row('tsq dead', 'manage the dead letters of a channel'),
    row('tsq dead list', 'list dead letters', dead('list')),
    row('tsq dead groups', 'count dead letters by their error', deadGroups('groups')),
    row('tsq dead return', 'return dead letters to their channel', dead('returnLetters'), 'retry'),
    row('tsq dead drop', 'discard dead letters', dead('drop')),
    row('tsq schedule', 'publish messages on a timetable'),
    row('tsq schedule set', 'create or replace a schedule', schedule('set')),
    row('tsq schedule list', 'list schedules with their next runs', schedule('list')),
    row('tsq schedule show', 'show a schedule', schedule('show')),
    row('tsq schedule pause', 'stop publishing', schedule('pause')),
    row('tsq schedule unpause', 'resume publishing', schedule('unpause'), 'resume'),
    row('tsq schedule run', 'publish the message now', schedule('run')),
    row('tsq schedule delete', 'delete a schedule', schedule('remove')),
    row('tsq queue-schedule', 'manage the schedules that a queue stores by id'),
    row('tsq queue-schedule set', "create or replace a queue's schedule", queueSchedule('set')),
    row('tsq queue-schedule list', "list a page of a queue's schedules", queueSchedule('list')),
    row('tsq queue-schedule show', "show a queue's schedule", queueSchedule('show')),
    row('tsq queue-schedule delete', "delete a queue's schedule", queueSchedule('remove')),
    row('tsq outbox', 'publish from PostgreSQL transactions'),
    row('tsq outbox create', 'create the outbox table', outbox('create')),
    row('tsq outbox relay', 'publish the committed rows of the outbox', outboxService('relay')),
    row('tsq outbox status', 'show the backlog and the rows that were set aside', outbox('status')),
    row(
      'tsq outbox retry',
      'return rows that were set aside to the outbox',
      outbox('retry'),
      'return',
    ),
    row('tsq outbox drop', 'discard rows that were set aside', outbox('drop')),
  ]),
  ...under('Manage a cluster', [
    row('tsq status', 'show the nodes and the problems of a cluster', status('status')),
    row('tsq ok-to-stop', 'check or wait until a machine may be stopped', okToStop('okToStop')),
    row('tsq stat', 'watch the statistics of a channel', tools('stat')),
    row('tsq drain', 'retire an nsqd, and move its schedules to another', drain('drain')),
    row('tsq forget', 'stop waiting for an nsqd that is gone for good', drain('forget')),
    row(
      'tsq apply',
      'create and update topics, channels and schedules from a file',
      topology('apply'),
    ),
    row('tsq export', 'print what is running as a file for "tsq apply"', topology('exportFile')),
    row('tsq topic', 'manage topics and their settings'),
    row('tsq topic list', 'list topics', topic('list')),
    row('tsq topic create', 'create a topic on every nsqd', topic('create')),
    row('tsq topic delete', 'delete a topic with its channels and messages', topic('remove')),
    row('tsq topic empty', 'discard messages that no channel has received yet', topic('empty')),
    row('tsq topic pause', 'stop passing messages to the channels', topic('pause')),
    row('tsq topic unpause', 'resume passing messages to the channels', topic('unpause'), 'resume'),
    row('tsq topic show', 'show the effective settings', settings('showTopic')),
    row('tsq topic set', 'override settings', settings('setTopic')),
    row('tsq topic unset', 'remove overrides', settings('unsetTopic')),
    row('tsq channel', 'manage channels, their settings and their positions'),
    row('tsq channel list', 'list channels', channel('list')),
    row('tsq channel create', 'create a channel, optionally in the past', position('create')),
    row('tsq channel delete', 'delete a channel with its backlog', channel('remove')),
    row('tsq channel empty', 'discard the backlog', channel('empty')),
    row('tsq channel pause', 'stop delivering to consumers', channel('pause')),
    row('tsq channel unpause', 'resume delivering to consumers', channel('unpause'), 'resume'),
    row('tsq channel seek', 'move a channel to replay or skip messages', position('seek')),
    row('tsq channel copy', 'create a channel with the backlog of another', position('copy')),
    row('tsq channel show', 'show the effective settings', settings('showChannel')),
    row('tsq channel set', 'override settings', settings('setChannel')),
    row('tsq channel unset', 'remove overrides', settings('unsetChannel')),
  ]),
  ...under('Run a server', [
    row('tsq nsqd', 'run the broker', daemons.nsqd),
    row('tsq nsqlookupd', 'run the discovery service', daemons.nsqlookupd),
    row('tsq nsqadmin', 'run the web UI', daemons.nsqadmin),
    row(
      'tsq nsqadmin hash-password',
      'hash a password for --user',
      nsqadmin('hashPasswordCommand'),
    ),
    row('tsq feeds', 'run the activity feeds service', feeds('feedsCommand')),
    row('tsq feeds explain', 'show each term of a ranking score', feeds('explainCommand')),
    row('tsq feeds migrate', 'move the store from LevelDB to PostgreSQL', feeds('migrateCommand')),
    row('tsq feeds demo', 'simulate 1,000 users and serve a demo page', feeds('demoCommand')),
  ]),
  ...under('Back up, check and import data', [
    row('tsq backup', 'back up a data path or a cluster, running or stopped', backup('backup')),
    row(
      'tsq restore',
      'verify a backup and restore it into a data path or a cluster',
      backup('restore'),
    ),
    row('tsq stranded', 'recover messages that NATS has lost from the disks of nsqd'),
    row('tsq stranded list', 'list the copies that the nodes have kept', stranded('list')),
    row('tsq stranded deliver', 'publish their messages again', stranded('deliver')),
    row('tsq stranded drop', 'delete a copy without delivering it', stranded('drop')),
    row('tsq info', 'summarize a data path without reading all of it', dataPath('info')),
    row('tsq check', 'verify a data path; exit code 1 if it is damaged', dataPath('check')),
    row('tsq import', 'import the data path of NSQ 1.x', nsqImport('importNsq')),
  ]),
  ...under('Capture and replay traffic', [
    row('tsq sniff', 'decode NSQ or HTTP traffic, live or from a capture', traffic('sniff')),
    row('tsq sniff summary', 'total messages, latencies and errors', traffic('sniffSummary')),
    row('tsq sniff top', 'show live rates and latencies every second', traffic('sniffTop')),
    row('tsq sniff conn', 'show one connection', traffic('sniffConn')),
    row('tsq sniff trace', 'show the publish and deliveries of a message', traffic('sniffTrace')),
    row('tsq record', 'record publishes or HTTP requests from traffic', traffic('record')),
    row('tsq recording', 'inspect and edit recordings'),
    row('tsq recording info', 'count by topic or by route', traffic('recordingInfo')),
    row('tsq recording cat', 'print each record as a line of JSON', traffic('recordingCat')),
    row('tsq recording verify', 'check for damage; exit code 1 if any', traffic('recordingVerify')),
    row('tsq recording cut', 'copy part of a recording', traffic('recordingCut')),
    row('tsq recording merge', 'merge recordings by time', traffic('recordingMerge')),
    row('tsq recording convert', 'write HTTP traffic as .gor or HAR', traffic('recordingConvert')),
    row('tsq replay', 'publish recorded messages again', replay),
  ]),
  ...under('Archive and relay messages', [
    row('tsq to-file', 'archive topics to files, one message per line', tools('toFile')),
    row('tsq to-http', 'relay messages as HTTP requests', tools('toHttp')),
    row('tsq to-nsq', 'publish the records of standard input', tools('toNsq')),
    row('tsq nsq-to-nsq', 'relay messages to other nsqds', tools('nsqToNsq')),
    row('nsq_tail', 'print the messages of topics', tools('nsqTail')),
  ]),
  ...under('Set up', [
    row('tsq cluster', 'set up a cluster of machines, or grow into one'),
    row('tsq cluster init', 'write keys, configuration and install scripts', cluster('init')),
    row('tsq cluster install', 'install the machines over SSH, one at a time', overSsh('install')),
    row('tsq cluster restart', 'restart the machines over SSH, one at a time', overSsh('restart')),
    row('tsq cluster take-over', 'turn a running fleet of NSQ into a cluster', overSsh('takeOver')),
    row('tsq cluster grow', 'wait until topics have moved to their leaders', grow('grow')),
    row('tsq cluster add', 'add a machine', cluster('add')),
    row('tsq cluster remove', 'remove an added machine', cluster('remove')),
    row('tsq cluster replace', 'replace a lost machine', cluster('replace')),
    row('tsq cluster forget', 'remove a NATS server that is gone', forgetServer('forget')),
    row('tsq cluster renew', 'renew the certificates', cluster('renew')),
    row(
      'tsq hash-password',
      'hash a password for nsqd or nsqadmin',
      nsqadmin('hashPasswordCommand'),
    ),
    row('tsq completion', 'print a completion script for bash, zsh or fish', async () =>
      (await import('./completion/completion.ts')).completion(commands),
    ),
  ]),
]

type Load = () => Promise<Command>

function row(name: string, summary: string, load?: Load, alias?: string): CommandEntry {
  return { name, summary, ...(load && { load }), ...(alias !== undefined && { alias }) }
}

/** Lists commands under a heading in `tsq --help`. Their verbs are listed in their own help. */
function under(heading: string, entries: readonly CommandEntry[]): CommandEntry[] {
  return entries.map((entry) =>
    entry.name.split(' ').length === 2 ? { ...entry, heading } : entry,
  )
}

/** Makes loaders for the exports of a module. */
function from<M>(module: () => Promise<M>): <K extends keyof M>(name: K) => () => Promise<M[K]> {
  return (name) => async () => (await module())[name]
}
