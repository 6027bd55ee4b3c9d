// `tsq status` shows every warning and error that a daemon logs, unless the line says what it is
// about. See docs/dev/status.md#logged-warnings.

/** The subjects that status leaves out, each with the reason. */
export const HARMLESS_SUBJECTS = {
  client: "It is a client's own mistake, and that client was told or disconnected.",
  request: 'It is the outcome of a request, whose sender was told in the response.',
  choice: 'It restates what the operator has configured.',
} as const

/** The subjects that status shows. `admin/findings/flow/logged.ts` names the findings that explain each. */
export type ShownSubject =
  | 'auth'
  | 'capacity'
  | 'clock'
  | 'cluster'
  | 'crash'
  | 'discovery'
  | 'disk'
  | 'input'
  | 'jobs'
  | 'loss'
  | 'nats_config'
  | 'nats_space'
  | 'refusal'
  | 'reload'
  | 'schedule'

/** What status should know of a warning or error. It is not written to the log. */
export interface StatusNote {
  readonly about?: ShownSubject | keyof typeof HARMLESS_SUBJECTS
  /** For a state that is logged only once. Status shows the line until this returns false. */
  readonly lasts?: () => boolean
}
