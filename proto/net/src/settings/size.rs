//! Sizes as people write them.

/// The bytes of `4096`, `64K`, `512 MB` or `10GiB`. The letters mean powers of 1024.
pub fn parse_bytes(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text.trim_end_matches(|c: char| !c.is_ascii_digit());
    let unit = match text[digits.len()..].trim().to_ascii_uppercase().as_str() {
        "" | "B" => 0,
        "K" | "KB" | "KIB" => 10,
        "M" | "MB" | "MIB" => 20,
        "G" | "GB" | "GIB" => 30,
        "T" | "TB" | "TIB" => 40,
        _ => return None,
    };
    // `parse` alone would take a sign.
    let number = digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse::<u64>().ok())??;
    number.checked_mul(1 << unit)
}

/// The value of a setting in MiB, which may name a unit all the same.
pub(super) fn parse_mib<T: TryFrom<u64>>(text: &str) -> Result<T, &'static str> {
    let with_unit = || parse_bytes(text).filter(|bytes| bytes % (1 << 20) == 0).map(|bytes| bytes >> 20);
    let mib = text.parse().ok().or_else(with_unit).ok_or("write whole MiB, such as 512, 512M or 2G")?;
    T::try_from(mib).map_err(|_| "that is too much")
}
