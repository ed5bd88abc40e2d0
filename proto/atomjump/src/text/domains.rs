//! Tells the name of a site from that of a file, where no scheme says which it is.
//!
//! The lists are part of the text rules, so they never change: hubs check the links that peers have made.

/// Common endings that are no country's.
const GENERIC: &str =
    "app blog cloud com coop dev edu gov info int mil museum net news online org shop site tech wiki xyz biz";

/// Countries' endings, without those of [`ALSO_FILES`].
const COUNTRIES: &str = "ad ae af ag al ao aq ar at au aw ax az ba bb bd be bf bg bh bi bj bm bn bo br bs bt bw by ca cd cf cg \
    ch ci ck cl cm cn co cr cu cv cw cx cy cz de dj dk dm dz ec ee eg er es et eu fi fj fk fm fo fr ga gd ge gf gg gh gi gl gm gn \
    gp gq gr gs gt gu gw gy hk hm hn hr ht hu id ie il im io iq ir is it je jm jo jp ke kg kh ki km kn kp kr kw ky kz la lb lc li \
    lk lr ls lt lu lv ly ma mc me mg mh mn mp mq mr ms mt mu mv mw mx my mz na nc ne nf ng ni nl no np nr nu nz om pa pe pf pg ph \
    pk pn pr pt pw qa re ro ru rw sa sb sc sd se sg si sk sl sm sn sr ss st su sv sx sy sz tc td tg th tj tk tl tm tn to tr tt tv \
    tw tz ua ug uk us uy uz va vc ve vg vi vn vu wf ws ye yt za zm zw";

/// Countries' endings that are more often those of files.
const ALSO_FILES: &str = "ac ai am as bz cc do in md mk ml mm mo pl pm ps py rs sh so tf";

/// Whether an address without a scheme names a site: `example.org`, `www.example.pl`, `docs.rs/serde`; not `report.pdf`, `main.rs`.
pub fn is_site(host: &str, has_path: bool) -> bool {
    let Some((name, ending)) = host.rsplit_once('.') else { return false };
    let is_among = |list: &str| list.split(' ').any(|known| known.eq_ignore_ascii_case(ending));
    let has_www = name.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("www."));
    has_www || is_among(GENERIC) || is_among(COUNTRIES) || is_among(ALSO_FILES) && has_path
}
