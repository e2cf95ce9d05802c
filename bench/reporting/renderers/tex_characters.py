r"""Spell Greek letters and math signs for pdfLaTeX, and find the characters that it still rejects.

Example:
    >>> print("λ≤1".translate(str.maketrans(SYMBOLS)))
    $\lambda$$\leq$1
    >>> find_rejected_characters("Café 万相")
    ['万', '相']
"""

import re

_MATH_COMMANDS = {
    "αβγδεζηθικλμ": "alpha beta gamma delta varepsilon zeta eta theta iota kappa lambda mu",
    "νξπρστυφχψω": "nu xi pi rho sigma tau upsilon varphi chi psi omega",
    "ϵϑϖϱςϕ": "epsilon vartheta varpi varrho varsigma phi",
    "ΓΔΘΛΞΠΣΥΦΨΩ": "Gamma Delta Theta Lambda Xi Pi Sigma Upsilon Phi Psi Omega",
    "≤⩽⩾≪≫≈∼≃≅≡∝⊥∥∣": "leq leq geq ll gg approx sim simeq cong equiv propto perp parallel mid",
    "∓⋅∙∗∘⋆⊕⊖⊗⊙∧∨": "mp cdot bullet ast circ star oplus ominus otimes odot wedge vee",
    "∈∉⊂⊃⊆⊇∪∩∅∀∃": "in notin subset supset subseteq supseteq cup cap emptyset forall exists",
    "∞∂∇∆√∑∏∫ℓ⊤⋯": "infty partial nabla Delta surd sum prod int ell top cdots",
    "↔⇒⇐⇔↦⟶↗↘": "leftrightarrow Rightarrow Leftarrow Leftrightarrow mapsto longrightarrow nearrow searrow",
}
"""Groups of characters, with the command of each. None of the commands needs a package."""


def _spell_symbols() -> dict[str, str]:
    symbols = {"−": "$-$", "′": "$'$", "″": "$''$", "\N{THIN SPACE}": r"\,", "\N{NARROW NO-BREAK SPACE}": r"\,"}
    symbols.update(zip("ΑΒΕΖΗΙΚΜΝΟΡΤΧο", "ABEZHIKMNOPTXo", strict=True))  # TeX uses the Latin letters for these.
    for characters, commands in _MATH_COMMANDS.items():
        for character, command in zip(characters, commands.split(), strict=True):
            symbols[character] = rf"$\{command}$"
    for character, plain in zip("⁰⁴⁵⁶⁷⁸⁹⁺⁻ⁿ", "0456789+-n", strict=True):
        symbols[character] = f"$^{plain}$"
    for character, plain in zip("₀₁₂₃₄₅₆₇₈₉₊₋ᵢₖₙₜ", "0123456789+-iknt", strict=True):
        symbols[character] = f"$_{plain}$"
    return symbols


SYMBOLS = _spell_symbols()
"""The LaTeX source of each Greek letter and math sign that pdfLaTeX rejects as a character."""

_REJECTED = re.compile(
    r"[ĦħĸĿŀŉŦŧſ]|[^\x00-ſƒǄ-ǔǢǣǦ-ǫǰǴǵȘ-țȲȳȷˆˇ˘˙˛˜˝฿ḂḃḍḞ-ḡḥḰḱḷṃṅṇṛṣṭẎ-ẑẞỲỳ"
    r"\u200c‐-‖‘’‚“”„†‡•…‰‱‹›※‽⁄⁎⁒₡₤₦₩₫€₱℃№℗℞℠™℧℮←↑→↓␢␣◦◯♪⟨⟩\u3008\u3009ﬀ-ﬆ\ufeff]"
)
"""A character that LaTeX's `utf8enc.dfu` does not define for the font encodings T1 and TS1."""


def find_rejected_characters(source: str) -> list[str]:
    """Return the distinct characters that stop pdfLaTeX. Lines with a comment may contain any character."""
    printed = "".join(line for line in source.split("\n") if not line.startswith("%"))
    return list(dict.fromkeys(_REJECTED.findall(printed)))
