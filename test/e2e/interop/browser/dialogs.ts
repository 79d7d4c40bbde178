// Operates the console's buttons and dialogs.
import type { Page } from 'playwright-core';

export const press = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

export const confirm = (page: Page): Promise<void> => page.locator('dialog [type=submit]').click();
