import { Story } from './story.ts'

/** Checks the crash states of one scenario. Returns how many there were. */
export async function tryStory(seed: number): Promise<number> {
  const story = new Story(seed)
  try {
    await story.run()
  } catch (error) {
    throw new Error(`seed ${seed}, ${(error as Error).message}`, { cause: error })
  }
  return story.states
}
