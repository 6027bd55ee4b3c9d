// The previews and outcomes of changes, which the command line and nsqadmin share. Internal.

export { type DeadSelection, settlingDead } from './dead.ts'
export { errorPatternOf, groupDeadLetters } from './dead-groups.ts'
export type { DeadGroup, DeadGroups, LettersOnNode } from './dead-groups.ts'
export { discarding } from './discard.ts'
export { cancelling, type JobTarget, promoting, rerunning, restOf } from './jobs.ts'
export { pausing } from './pause.ts'
export { positioning } from './positions.ts'
export { editing, replacing } from './replace.ts'
export { counted, type Coverage, outcomeOf, previewOf, wordsOf } from './report.ts'
export { actingOnSchedule, deletingSchedule, revisionOf, savingSchedule } from './schedules.ts'
export { changingSettings, LIMITS } from './settings.ts'
export type { Applied, Change, Outcome, Preview, RehearsedChange, Target } from './types.ts'
