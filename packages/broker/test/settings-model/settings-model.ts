import { Scenario } from './scenario.ts'

/** Returns how many steps there were. */
export async function runScenario(seed: number): Promise<number> {
  try {
    return await new Scenario(seed).run()
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
  }
}
