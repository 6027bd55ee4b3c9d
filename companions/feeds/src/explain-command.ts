// `tsq feeds explain`: shows the value of each part of a score.

import path from 'node:path'

import { boolean, defineOptions, type OptionsOf, readTextFile, text } from '@tsq/daemon'
import { argument, defineVerb, print, printJson, repeated, UsageError } from '@tsq/daemon/command'
import { explain, toMoment } from '@tsq/expression'
import { isObject } from '@tsq/protocol'

import type { Activity } from './activity/activity.ts'
import { explainScores } from './rank/explain.ts'
import { parseRanking, parseVariables, type Ranking } from './rank/ranking.ts'

/** The flags of `tsq feeds explain`. */
const options = defineOptions({
  at: text({
    flag: 'at',
    default: '',
    doc: 'time at which to evaluate the scores, such as 2026-07-01T12:00:00 (UTC); now if empty',
  }),
  ranking: text({
    flag: 'ranking',
    default: '',
    doc: 'JSON file with a ranking method: its functions and defaults, and its score unless one is given',
  }),
  variables: text({
    flag: 'vars',
    default: '',
    doc: 'values of the external variables, as JSON: {"X": 42}',
  }),
  json: boolean({ flag: 'json', default: false, doc: 'print JSON' }),
})

export const explainCommand = defineVerb({
  options,
  args: { input: repeated(argument('a score expression, and .json files of activities')) },
  examples: [
    `'decay_gauss(time) * log(likes + 1)' ann.json bob.json`,
    '--ranking=hot.json ann.json',
  ],
  run: (invocation) => explainFiles(invocation.args.input, invocation.options),
})

function explainFiles(words: readonly string[], values: OptionsOf<typeof options>): void {
  const { at, ranking, variables, json } = values
  const [score, ...others] = words.filter((word) => !isFile(word))
  const files = words.filter(isFile)
  if (others.length > 0)
    throw new UsageError(`expected one score expression, but also got ${others[0]}`)
  if (files.length === 0 || (score === undefined && ranking === '')) {
    throw new UsageError('needs a score or --ranking, and at least one .json file')
  }
  const now =
    at === '' ? Date.now() / 1_000 : toMoment(/^\d+(?:\.\d+)?$/.test(at) ? Number(at) : at)
  if (Number.isNaN(now))
    throw new UsageError(`invalid --at ${at}: expected a time such as 2026-07-01T12:00:00`)
  const context = { now, external: parseVariables(variables), seed: 0 }
  const activities = files.flatMap((file) => activitiesIn(file))
  const expression = rankingOf(ranking, score).score
  const trees = new Map(
    activities.map(([name, activity]) => [name, explain(expression, { activity, context })]),
  )
  if (json) printJson(Object.fromEntries(trees))
  else print(...explainScores(trees))
}

function rankingOf(file: string, score: string | undefined): Ranking {
  const method = file === '' ? {} : readJson(file)
  if (!isObject(method)) throw new Error(`${file} must contain an object with score and functions`)
  return parseRanking('given', score === undefined ? method : { ...method, score })
}

function isFile(word: string): boolean {
  return word.toLowerCase().endsWith('.json')
}

/** A file has one activity or a list. */
function activitiesIn(file: string): [name: string, activity: Activity][] {
  const content = readJson(file)
  const list: unknown[] = Array.isArray(content) ? content : [content]
  return list.map((activity, index) => {
    if (!isObject(activity))
      throw new Error(`${file} must contain an activity or a list of activities`)
    const { time } = activity
    if (typeof time === 'string' && Number.isNaN(toMoment(time)))
      throw new Error(
        `${file}: invalid time ${JSON.stringify(time)}: expected a time such as 2026-07-01T12:00:00`,
      )
    const name = path.parse(file).name
    const id = typeof activity['id'] === 'string' ? activity['id'] : ''
    const whole = { ...activity, id } as unknown as Activity
    return [list.length === 1 ? name : `${name}[${index}]`, whole]
  })
}

function readJson(file: string): unknown {
  try {
    return JSON.parse(readTextFile(file))
  } catch (error) {
    throw new Error(`cannot read ${file}: ${(error as Error).message}`, { cause: error })
  }
}
