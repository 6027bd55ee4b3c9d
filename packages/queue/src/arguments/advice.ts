// What to write instead of the options of BullMQ, Bull, Celery, pg-boss and others.

import type { Advice } from '@tsq/protocol/calls'

const RETRIES: Advice = {
  'retries maxRetries retryLimit maxAttempts tries maxTries':
    'write attempts, which also counts the first run',
  'backoff retryDelay retryBackoff defaultRetryDelay backoffStrategy':
    "write retry: '30s' for a fixed delay, or retry: '1s..10m' for one that doubles",
}
const RECORDS: Advice = {
  'storeResults results resultBackend ignoreResult': 'give the queue keepResults: true',
  'removeOnComplete keepCompleted resultExpires':
    "finished jobs are deleted unless the queue has keepFinished, as in keepFinished: '7d'",
  removeOnFail: "dead jobs are kept unless the queue has keepDead, as in keepDead: { for: '7d' }",
}
const RUN_TIME_NAMES = 'timeout timeLimit softTimeLimit jobTimeout ttr expireInSeconds'
const OWN_RUN_TIME = "to limit how long the job runs, write maxRunTime: '5m'"
const QUEUE_RUN_TIME =
  "to limit how long a job runs, give the queue settings: { max_run_time: '5m' }"
const RATE = "give the queue a rate, as in rate: '10/5s'"
const EXPIRY = "give the queue settings: { ttl: '1h' }, which expires jobs that wait for that long"

export const JOB_ADVICE: Advice = {
  ...RETRIES,
  ...RECORDS,
  [`${RUN_TIME_NAMES} timeoutMs`]: OWN_RUN_TIME,
  'jobId taskId messageId idempotencyKey': 'write id',
  'deduplication debounce unique':
    'write id, with reuseId: true if the id is free once its job has ended',
  singletonKey:
    "to run such jobs one at a time, write key, and give the queue orderBy: 'key'; to drop a job while another is pending, write id, with reuseId: true",
  'delayMs countdown eta runAt startAfter delayUntil processAt at':
    "write delay: '10m', or delay: date",
  'repeat cron every pattern': "call queue.schedule(id, { cron: '0 2 * * *', data })",
  'ttl ttlMs expires expiration': EXPIRY,
  'group groupId partitionKey routingKey':
    "write key, and give the queue orderBy: 'key' or fairBy: 'key'",
  'jobName type task': 'write name',
  'opts options': "write a job's options beside its data: { data, id, delay }",
  'payload body args': 'write data',
  lifo: 'write priority, whose lowest value starts first',
  'parent dependsOn dependencies chord flow':
    'add the job that waits together with the others: add(data, { children: [{ name, data }] })',
  failParentOnFailure: 'leave it out; a parent becomes dead if one of its children fails',
  'ignoreDependencyOnFailure removeDependencyOnFailure continueParentOnFailure':
    'give the parent allowFailedChildren: true, and job.children() shows which are dead',
  'headers metadata': "put such values in the job's data",
  'tx trx client db': 'write transaction',
}

export const CHILD_ADVICE: Advice = {
  ...JOB_ADVICE,
  'id jobId taskId messageId idempotencyKey deduplication debounce singletonKey unique reuseId skipIfTaken replace':
    "nsqd names a child; the parent's id makes the whole add safe to repeat",
  allowFailedChildren: 'give it to the parent',
  children: "a child has none; let the parent's handler add the next stage",
  'queueName queue': "a child is in its parent's queue",
  'opts options': "write a child's options beside its data: { data, name, attempts }",
  'transaction tx trx client db': 'give the transaction to the parent',
}

export const QUEUE_ADVICE: Advice = {
  ...RETRIES,
  ...RECORDS,
  [`${RUN_TIME_NAMES} maxRunTime`]: `${QUEUE_RUN_TIME}; timeoutMs limits how long a call waits for nsqd`,
  'lockDuration stalledInterval maxStalledCount': 'a worker keeps its jobs for as long as it lives',
  'host port url address redis broker brokerUrl nsqd lookupd':
    "write connection: 'host:4151', with the HTTP address of nsqd or nsqlookupd",
  'password secret token authSecret tls': 'write connection: { address, authSecret, tls }',
  'defaultJobOptions defaults': 'give attempts and retry to the queue itself',
  'limiter rateLimit': RATE,
  'concurrency prefetch': 'write queue.work(handler, { concurrency })',
  'handler processor': 'pass it to queue.work(handler)',
  'repeat cron schedule beatSchedule': "write schedules: { nightly: { cron: '0 2 * * *', data } }",
  'ttl expires messageTtl': EXPIRY,
  'fifo ordered': "write orderBy: 'key', and give each job a key",
  'durable persistent': 'every queue is durable',
  'deadLetter deadLetterQueue deadLetterExchange':
    'a job that has used its attempts becomes a dead letter by itself',
  'delay priority': 'give it to each job: add(data, { delay, priority })',
  prefix: "put it in the queue's name",
}

export const WORK_ADVICE: Advice = {
  'prefetch prefetchCount maxInFlight workers threads teamSize batchSize': 'write concurrency',
  'limiter rate rateLimit': RATE,
  [`${RUN_TIME_NAMES} timeoutMs maxRunTime lockDuration`]: `${QUEUE_RUN_TIME}, or give a job maxRunTime`,
  'attempts retries maxRetries retry backoff': 'give attempts and retry to the queue or to a job',
  connection: "a worker uses its queue's connection",
  name: 'pass a handler for each name: work({ welcome: handler })',
  signal: 'call close() on the worker or the queue',
  'autorun paused': 'call pause() on the worker that work() returns',
  ...RECORDS,
}

export const SCHEDULE_ADVICE: Advice = {
  ...RETRIES,
  [`${RUN_TIME_NAMES} timeoutMs`]: OWN_RUN_TIME,
  'pattern crontab schedule': 'write cron',
  'tz timezone': 'write zone',
  interval: "write every: '10m'",
  'body payload args': 'write data',
  'jobName task': 'write name',
  'jobId unique singleton noOverlap overlap':
    'write id, which skips a tick while its job is pending',
}

export const CANCEL_ADVICE: Advice = { 'force terminate abort active': 'write running: true' }

export const RESULT_ADVICE: Advice = { 'timeoutMs ttl wait': "write timeout: '30s'" }

export const WATCH_ADVICE: Advice = {
  'timeout timeoutMs': 'write signal: AbortSignal.timeout(ms)',
}

export const LIST_SCHEDULES_ADVICE: Advice = {
  'start end offset page cursor': "write limit, and after with the previous page's next",
  'where filter match': "write prefix: 'digest:'",
}

export const LIST_ADVICE: Advice = {
  'status type types': 'write state',
  'start end offset page cursor': "write limit, and after with the previous page's next",
  filter: "write where: 'json:/customer=c7'",
}
