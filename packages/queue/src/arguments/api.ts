// The calls and events of a queue, a worker and a job, for the checks of `guard`.

import { ArgumentError } from '@tsq/client'
import { expecting, optionsOf, RULES, type Signature } from '@tsq/protocol/calls'

import { ADD } from './add.ts'
import { CANCEL_ADVICE, RESULT_ADVICE, WATCH_ADVICE } from './advice.ts'

const invalid = (text: string): Error => new ArgumentError('ERR_ARGUMENT', text)
/** The methods refuse an unknown option by themselves. */
const OPTIONS = expecting('options', RULES.object, { isOptional: true })
const CLOSE_HINT = "the queue's option closeTimeoutMs limits its wait"

export const NEW_QUEUE: Signature = {
  name: 'new Queue',
  parameters: ['name', OPTIONS],
  hint: 'all options go in its second argument, and a handler goes to queue.work(handler)',
}

export const QUEUE_API = {
  name: 'queue',
  methods: {
    ready: [],
    add: { inline: ADD },
    addBulk: ['jobs', OPTIONS],
    work: ['handler', OPTIONS],
    find: ['id'],
    cancel: [
      'id',
      optionsOf(
        { transaction: undefined, key: RULES.string, running: RULES.boolean },
        CANCEL_ADVICE,
      ),
    ],
    result: ['id', optionsOf({ timeout: undefined, signal: RULES.signal }, RESULT_ADVICE)],
    watch: ['id', optionsOf({ signal: RULES.signal }, WATCH_ADVICE)],
    list: [OPTIONS],
    update: ['id', expecting('changes', RULES.object)],
    promote: ['id'],
    retry: ['id'],
    rerun: ['id'],
    drop: ['id'],
    schedule: ['id', expecting('options', RULES.object)],
    unschedule: ['id'],
    findSchedule: ['id'],
    listSchedules: [OPTIONS],
    counts: [],
    recordsSince: [],
    pause: [],
    resume: [],
    isPaused: [],
    hold: ['delay'],
    close: [],
  },
  rejecting: ['close'],
  hints: {
    addBulk: 'pass the jobs as one array',
    list: 'write list({ state, limit, after })',
    update: 'write update(id, { data, delay })',
    result: "write result(id, { timeout: '30s' })",
    watch: 'write for await (const { state, progress } of queue.watch(id))',
    retry: 'the job runs at once, with all its attempts',
    schedule: "write schedule(id, { cron: '0 9 * * *', data })",
    listSchedules: 'write listSchedules({ prefix, limit, after })',
    counts: 'it counts every state',
    pause: 'it pauses all workers until resume(); see also hold(delay) and worker.pause()',
    close: CLOSE_HINT,
  },
  events: {
    emits: {
      completed: ['job'],
      failed: ['error', 'job'],
      dead: ['error', 'job'],
      error: ['error'],
      warning: ['text'],
    },
    sendsWith: 'add(data)',
    advice: {
      'drained drain empty idle': 'poll queue.counts() instead',
      'complete succeeded success done finished global:completed': "listen for 'completed'",
      'fail failure retrying stalled global:failed': "listen for 'failed'",
      'deadLetter retries-exhausted': "listen for 'dead'",
      'active started job message process': 'pass a handler to queue.work(handler)',
      'waiting added delayed': 'await queue.add()',
      'ready connect connected': 'await queue.ready()',
      'close closed': 'await queue.close()',
      progress: 'loop over queue.watch(id)',
    },
  },
  lacks: {
    'process consume subscribe run': 'call work(handler, { concurrency })',
    'enqueue push send publish createJob': 'call add(data, options)',
    'addFlow flow chord group': 'call add(data, { children: [{ name, data }] })',
    'getJob getJobState': 'call find(id)',
    'waitUntilFinished waitFor wait getResult get': 'call result(id), on a queue with keepResults',
    'cancelJob abort revoke terminate': 'call cancel(id, { running: true })',
    'getJobs getWaiting getDelayed getActive getFailed getCompleted': 'call list({ state })',
    'getJobCounts getWaitingCount count': 'call counts()',
    'remove removeJob delete': 'call cancel(id), or drop(id) for a dead job',
    retryJobs: 'call Admin.returnDeadLetters(topic, channel)',
    'drain empty purge clean': 'call Admin.emptyChannel(topic, channel)',
    obliterate: 'call Admin.deleteTopic(topic)',
    'upsertJobScheduler every': 'call schedule(id, { cron, zone, data })',
    'removeJobScheduler removeRepeatable removeRepeatableByKey': 'call unschedule(id)',
    'getJobScheduler getSchedule': 'call findSchedule(id)',
    'getJobSchedulers getJobSchedulersCount getRepeatableJobs getSchedules': 'call listSchedules()',
    'waitUntilReady connect start': 'call ready(); every call also waits for that by itself',
    rateLimit: 'call hold(delay)',
    'disconnect stop': 'call close()',
  },
  invalid,
} as const

export const WORKER_API = {
  name: 'worker',
  methods: { pause: [], resume: [], close: [], isRunning: 'internal' },
  rejecting: ['close'],
  hints: { pause: 'running jobs continue, and it does not wait for them', close: CLOSE_HINT },
  lacks: {
    'on once': "listen on the queue, as in queue.on('failed', (error, job) => { … })",
    'run start': 'a worker starts by itself',
    waitUntilReady: 'call queue.ready()',
    rateLimit: 'call job.holdQueue(delay)',
    'stop unsubscribe cancel disconnect': 'call close()',
  },
  invalid,
} as const

/** A job's methods are bound functions that its getters return, so they check their own arguments. */
export const JOB_CALLS = {
  deadLetter: { name: 'job.deadLetter', parameters: ['reason'] },
  postpone: { name: 'job.postpone', parameters: ['delay'] },
  holdQueue: { name: 'job.holdQueue', parameters: ['delay'] },
  children: {
    name: 'job.children',
    parameters: [],
    hint: 'it resolves to all children, in their order',
  },
  updateProgress: { name: 'job.updateProgress', parameters: ['progress'] },
  markCompleted: {
    name: 'job.markCompleted',
    parameters: [],
    hint: 'return the result from the handler',
  },
} as const satisfies Record<string, Signature>

export const JOB_API = {
  name: 'job',
  methods: {
    deadLetter: { inline: JOB_CALLS.deadLetter },
    postpone: { inline: JOB_CALLS.postpone },
    holdQueue: { inline: JOB_CALLS.holdQueue },
    children: { inline: JOB_CALLS.children },
    updateProgress: { inline: JOB_CALLS.updateProgress },
    markCompleted: { inline: JOB_CALLS.markCompleted },
    toJSON: 'internal',
  },
  lacks: {
    'attemptsMade attemptsStarted retries': 'read job.attempts, which is 1 during the first run',
    opts: 'read job.isLastAttempt, job.key or job.message.headers',
    'payload body args': 'read job.data',
    'timestamp processedOn': 'read job.message.publishedAt',
    'progress reportProgress setProgress': 'call job.updateProgress(value)',
    'returnvalue setResult':
      'return the result from the handler, and give the queue keepResults: true',
    'getChildrenValues getDependencies getDependenciesCount getIgnoredChildrenFailures':
      'call job.children(), which has the state and the result or error of each',
    moveToWaitingChildren: 'add the next stage as a job with children: add(data, { children })',
    parentKey: 'read job.parent',
    log: 'tsq stores no log of a job; call job.updateProgress(value) for its latest step',
    updateData: 'add the job again, with its id and replace: true',
    moveToDelayed: 'call job.postpone(delay)',
    'discard moveToFailed reject': 'call job.deadLetter(reason), or throw to use an attempt',
    'retry nack': 'throw, or call job.postpone(delay) to wait without using an attempt',
    'ack done moveToCompleted': 'a job is completed when its handler resolves',
    'touch extendLock': 'a worker keeps its jobs for as long as it lives',
  },
  invalid,
} as const
