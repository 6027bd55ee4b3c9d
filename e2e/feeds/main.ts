// The long form: node e2e/dist/feeds/main.js --rounds 100

import { runLongForm } from '../crash/long-form.ts'
import { runRounds } from './rounds.ts'

/** Offers 2,500 activities per second so that 2,000 are accepted, each for 500 followers. That exceeds the fan-out rate. */
const LOAD = {
  authors: 10,
  followers: 500,
  perRequest: 25,
  everyMs: 100,
  mostWaiting: 4,
  longestLifeMs: 3_000,
  doneWithinMs: 1_800_000,
}

await runLongForm(async (kills) => {
  const { activities, perSecond } = await runRounds(kills, LOAD)
  process.stdout.write(`${perSecond} activities a second came in until each kill\n`)
  return activities
}, 'activities, each once with each of 500 followers')
