//! A storm's steps as rows of a table, and as a page with a plot. The page has no script and loads nothing.

use indicatif::HumanCount;

use super::judgement::{Answer, Limits, Step, Verdict, judge};

const TEMPLATE: &str = include_str!("page.html");
const STYLE: &str = include_str!("../../../web/front/site.css");
const LOGO: &str = include_str!("../../../web/favicon.svg");

/// So many numbers fit below the plot on a phone.
const LABELS_MAX: usize = 5;

pub(super) const COLUMNS: [&str; 7] =
    ["visitors", "messages", "median", "99 %", "lost", "generator", "result"];

pub(super) fn row(step: &Step, limits: Limits) -> [String; 7] {
    let shown = |count: u64, text: String| if count > 0 { text } else { "–".to_owned() };
    [
        HumanCount(step.visitors.into()).to_string(),
        shown(step.expected, HumanCount(step.messages).to_string()),
        shown(step.delivered, format!("{:.1} ms", step.median_ms)),
        shown(step.delivered, format!("{:.1} ms", step.p99_ms)),
        shown(step.expected, format!("{:.2} %", step.loss_percent())),
        shown(step.expected, format!("{:.0} %", 100.0 * step.busy)),
        judge(step, limits).label().to_owned(),
    ]
}

/// `setting` says what was measured, and where.
pub(super) fn render(steps: &[Step], limits: Limits, answer: &Answer, setting: &str) -> String {
    let rows = steps.iter().map(|step| {
        let cells = row(step, limits).map(|cell| format!("<td>{cell}</td>")).concat();
        format!("<tr class=\"{}\">{cells}</tr>\n", class(step, limits))
    });
    [
        ("{style}", STYLE.to_owned()),
        ("{logo}", LOGO.to_owned()),
        ("{plot}", plot(steps, limits)),
        ("{columns}", COLUMNS.map(|name| format!("<th>{name}</th>")).concat()),
        ("{rows}", rows.collect()),
        ("{headline}", escape(&answer.headline)),
        ("{setting}", escape(setting)),
        ("{reason}", escape(&answer.reason)),
    ]
    .iter()
    .fold(TEMPLATE.to_owned(), |page, (field, value)| page.replace(field, value))
}

fn class(step: &Step, limits: Limits) -> &'static str {
    if judge(step, limits) == Verdict::Fits { "good" } else { "bad" }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// Delay over visitors, both logarithmic. Positions are percentages, so the text keeps its size at any width.
fn plot(steps: &[Step], limits: Limits) -> String {
    let (Some(first), Some(last)) = (steps.first(), steps.last()) else { return String::new() };
    let log = |step: &Step| f64::from(step.visitors).log10();
    let x = |step: &Step| 4.0 + 92.0 * (log(step) - log(first)) / (log(last) - log(first)).max(0.1);
    let longest = steps.iter().map(|step| step.p99_ms).fold(limits.delay_ms, f64::max);
    let decades = longest.log10().floor() + 1.0;
    let y = |ms: f64| 100.0 - 100.0 * ms.max(1.0).log10() / decades;
    let line = |class: &str, (x1, y1): (f64, f64), (x2, y2): (f64, f64)| {
        format!(r#"<line class="{class}" x1="{x1:.1}%" y1="{y1:.1}%" x2="{x2:.1}%" y2="{y2:.1}%"/>"#)
    };
    let level = |class: &str, ms: f64| line(class, (0.0, y(ms)), (100.0, y(ms)));

    let mut parts = Vec::new();
    for ms in (0..=decades as i32).map(|decade| 10_f64.powi(decade)) {
        let name = if ms < 1000.0 { format!("{ms} ms") } else { format!("{} s", ms / 1000.0) };
        parts.push(level("grid", ms));
        parts.push(format!(r#"<text class="y" x="-6" y="{:.1}%">{name}</text>"#, y(ms)));
    }
    let mut labelled = f64::INFINITY;
    for step in steps.iter().rev() {
        if labelled - x(step) >= 100.0 / LABELS_MAX as f64 {
            labelled = x(step);
            let visitors = HumanCount(step.visitors.into());
            parts.push(format!(r#"<text class="x" x="{labelled:.1}%" y="100%" dy="20">{visitors}</text>"#));
        }
    }
    parts.push(level("limit", limits.delay_ms));

    let measured: Vec<&Step> = steps.iter().filter(|step| step.delivered > 0).collect();
    for (from, to) in measured.iter().zip(measured.iter().skip(1)) {
        parts.push(line("median", (x(from), y(from.median_ms)), (x(to), y(to.median_ms))));
        parts.push(line("p99", (x(from), y(from.p99_ms)), (x(to), y(to.p99_ms))));
    }
    for step in steps {
        let (x, class) = (x(step), class(step, limits));
        parts.push(match step.delivered {
            0 => line("stop", (x, 0.0), (x, 100.0)),
            _ => format!(r#"<circle class="{class}" cx="{x:.1}%" cy="{:.1}%" r="5"/>"#, y(step.p99_ms)),
        });
    }
    parts.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_is_drawn_where_its_delay_is_and_a_servers_words_are_text() {
        let limits = Limits { delay_ms: 1000.0, loss_percent: 0.1, shared_processors: None };
        let step =
            |visitors, p99_ms| Step { visitors, arrived: visitors, delivered: 1, p99_ms, ..Step::default() };
        let answer = Answer { headline: String::new(), reason: "<script>".to_owned() };
        let page = render(&[step(100, 10.0), step(1000, 100.0), step(10_000, 3162.0)], limits, &answer, "");
        for part in [r#""good" cx="50.0%" cy="50.0%""#, r#""bad" cx="96.0%" cy="12.5%""#, "&lt;script>"] {
            assert!(page.contains(part), "{part}: {page}");
        }
        assert!(!render(&[step(100, 0.0)], limits, &answer, "").contains("NaN"));
    }
}
