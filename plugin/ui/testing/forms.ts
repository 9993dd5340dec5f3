/** Uses the page's forms as a person does: by the labels of their fields and buttons. */
import type { Locator, Page } from "playwright-core";

type Entries = Readonly<Record<string, string | boolean>>;

export function formsOf(page: Page) {
  const dialog = page.locator("dialog");
  const press = (name: string, within: Locator = dialog) => within.getByRole("button", { name, exact: true }).click();
  /** Presses the button and waits for `expected`. Throws the form's error message if one appears. */
  const submit = async (name: string, expected: Locator) => {
    await press(name);
    await dialog.getByText("Working…").waitFor({ state: "detached" });
    await expected.or(dialog.getByRole("alert")).first().waitFor();
    const [refusal] = await dialog.getByRole("alert").allInnerTexts();
    if (refusal !== undefined) throw new Error(refusal);
  };
  const forms = {
    press,
    async open(button: string): Promise<void> {
      if ((await dialog.count()) > 0) await page.keyboard.press("Escape");
      await press(button, page.locator("main"));
    },
    /** @param row the name of the row that has the fields */
    async fill(entries: Entries, row?: string): Promise<void> {
      const within = row === undefined ? dialog : dialog.getByRole("group", { name: row, exact: true });
      for (const [label, value] of Object.entries(entries)) {
        const control = within.getByLabel(label, { exact: true });
        const type = await control.evaluate((element) => (element as unknown as { type: string }).type);
        if (typeof value === "boolean") await control.setChecked(value);
        else if (type === "file") await control.setInputFiles(value);
        else if (type === "select-one") await control.selectOption(value);
        else await control.fill(value);
      }
    },
    /** @returns the text of the review */
    async review(entries: Entries = {}): Promise<string> {
      await forms.fill(entries);
      await submit("Review", dialog.locator(".review"));
      return dialog.locator(".review").innerText();
    },
    apply: () => submit("Apply", page.locator("body:not(:has(dialog))")),
  };
  return forms;
}
