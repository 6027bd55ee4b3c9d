// What each call does to a job in each state. Every library must give these outcomes.

/** `retrying` waits for its second attempt, and `following` for the run that it has replaced. */
export const STATES = [
  'absent',
  'running',
  'following',
  'retrying',
  'finished',
  'dead',
  'cancelled',
  'delayed',
  'waiting',
] as const
export type State = (typeof STATES)[number]

/** `replace` and `reuse` are adds with the options `replace` and `reuseId`. */
export const CALLS = [
  'cancel',
  'promote',
  'retry',
  'rerun',
  'drop',
  'update',
  'replace',
  'reuse',
] as const
export type Call = (typeof CALLS)[number]

/**
 * A call's result, and then what `find` shows. That is left out if the call changes nothing.
 * The result of `cancel` is whether the job will not run.
 */
export type Outcome = readonly [result: string | boolean, found?: string]

export interface Row extends Record<Call, Outcome> {
  /** The job's state and data, followed by those of a run that it waits for. */
  readonly find: string
}

function unchanged(find: string, result: string): Row {
  const others = { retry: [result], rerun: [result], drop: [result] } as const
  const replace = ['added', 'waiting new'] as const
  const adds = { replace, reuse: replace }
  return { find, cancel: [false], promote: [result], update: [result], ...adds, ...others }
}

export function tableOf(keepsRecords: boolean): Record<State, Row> {
  const gone = (state: string): string => (keepsRecords ? `${state} old` : 'none')
  const rerun = keepsRecords && { rerun: ['added', 'waiting old'] as const }
  const pending = (state: string): Row => ({
    ...unchanged(`${state} old`, state),
    cancel: [true, gone('cancelled')],
    update: ['updated', `${state} new`],
    replace: ['replaced', 'waiting new'],
    reuse: ['duplicate'],
  })
  const delayed: Row = { ...pending('delayed'), promote: ['promoted', 'waiting old'] }
  return {
    absent: unchanged('none', 'not_found'),
    waiting: pending('waiting'),
    delayed,
    retrying: delayed,
    running: {
      ...unchanged('running old', 'running'),
      replace: ['replaced', 'delayed new, running old'],
      reuse: ['duplicate'],
    },
    following: {
      ...unchanged('delayed next, running old', 'delayed'),
      cancel: [false, 'running old'],
      promote: ['promoted'],
      update: ['updated', 'delayed new, running old'],
      replace: ['replaced', 'delayed new, running old'],
      reuse: ['duplicate'],
    },
    finished: { ...unchanged('finished old', 'finished'), ...rerun },
    dead: {
      ...unchanged('dead old', 'dead'),
      retry: ['retried', 'waiting old'],
      drop: ['dropped', gone('dropped')],
    },
    cancelled: { ...unchanged(gone('cancelled'), 'not_found'), ...rerun },
  }
}
