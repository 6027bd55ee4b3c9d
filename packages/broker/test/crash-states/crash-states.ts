import { Scenario } from './scenario.ts'

/** Checks the crash states of one scenario. Returns how many there were. */
export async function runScenario(seed: number): Promise<number> {
  const scenario = new Scenario(seed)
  try {
    await scenario.run()
  } catch (error) {
    throw new Error(`seed ${seed}, ${(error as Error).message}`, { cause: error })
  }
  return scenario.states
}
